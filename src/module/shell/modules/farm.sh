# Shared by the scripts of this module: how its application is started and ended.
# shellcheck shell=sh

#: use property is_up workers dependents went_with note_dependents start_dependents

#: use order listed_services is_optional start_services end_unresponsive stop_in_shutdown end_services began end_app hook
