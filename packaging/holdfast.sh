#!/bin/sh
# The command of the release that is in use, with the Node.js of that release.
release=/usr/lib/holdfast/current
if [ ! -e "$release" ]; then
  echo 'holdfast: The installation of the package is not finished, so the agent cannot start. Run `dpkg --configure -a`.' >&2
  release=/usr/lib/holdfast/installed
fi
exec "$release/bin/node" "$release/bin/holdfast" "$@"
