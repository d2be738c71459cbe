#!/bin/sh
# The command of the release that is in use, with the Node.js of that release.
release=/usr/lib/holdfast/current
if [ ! -e "$release" ]; then
  echo 'holdfast: The installation of the package is not finished, so the agent cannot start. Run `dpkg --configure -a`.' >&2
  release=/usr/lib/holdfast/installed
fi
# In a chroot without /proc, Node.js finds its libraries only if the loader is told where the program is.
[ -e /proc/self/exe ] || export LD_ORIGIN_PATH="$release/bin"
exec "$release/bin/node" "$release/bin/holdfast" "$@"
