/** Unpacks Debian's packages for arm64 into a folder. Nothing is installed, and no root is needed. */
import { debianMirror } from './debian-roots.mjs';
import { quietly } from './step.mjs';

/**
 * Defines `download_arm64 SUITE FOLDER ARGUMENT…`, which leaves in the folder what `apt-get install`
 * would need on an empty system. apt checks Debian's signatures, and keeps its state in that folder.
 */
export const downloadFunction = `${debianMirror}
download_arm64() (
  mkdir -p "$2/lists/partial" "$2/partial"
  cd "$2"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(mirror) $1 main" > list
  shift 2
  apt() {
    apt-get -qq -o "Dir::Etc::SourceList=$PWD/list" -o Dir::Etc::SourceParts=- \\
      -o "Dir::State=$PWD" -o Dir::State::status=/dev/null -o "Dir::Cache=$PWD" \\
      -o "Dir::Cache::archives=$PWD" -o APT::Architecture=arm64 -o APT::Architectures=arm64 \\
      -o Acquire::Languages=none -o Debug::NoLocking=1 -o APT::Sandbox::User=root "$@"
  }
  apt update --error-on=any
  apt install --download-only --no-install-recommends "$@"
)
`;

const script = `${downloadFunction}
cd "$1"
suite=$2
shift 2
download_arm64 "$suite" debs "$@"
mkdir -p DEBIAN usr/lib
ln -s usr/lib lib
for deb in debs/*.deb; do
  dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink
  # These tell dpkg-shlibdeps which package has a library.
  for file in shlibs symbols; do dpkg-deb --info "$deb" $file >> DEBIAN/$file || true; done
done
rm -r debs
# Absolute links would lead out of the folder.
find . -lname '/*' | while read -r link; do
  target=$(readlink "$link")
  rm "$link"
  ln -sr ".$target" "$link"
done
`;

/** Unpacks packages of a suite, with everything that they depend on, into an empty folder. */
export function unpackSysroot(folder, suite, packages) {
  const args = ['-c', script, 'sh', folder, suite, ...packages];
  quietly(`Debian's ${packages.join(', ')} for arm64`, 'sh', args);
}
