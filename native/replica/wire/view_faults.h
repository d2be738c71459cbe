#pragma once

namespace holdfast::replica {

/** Bugs that tests plant in a view, like those of faults.h. */
struct ViewFaults {
  bool skips_overwrite = false;   // overwritten data is not saved
  bool skips_truncation = false;  // data that is cut off is not saved
  bool skips_rename = false;      // the former name of a renamed file is not noted
  bool outlasts_resync = false;   // a resync does not end the view
};

[[gnu::weak]] ViewFaults view_faults_of_environment();

}  // namespace holdfast::replica
