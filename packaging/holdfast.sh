#!/bin/sh
# The command of the release that is in use, with the Node.js of that release.
release=/usr/lib/holdfast/current
[ -e "$release" ] || release=/usr/lib/holdfast/installed
exec "$release/bin/node" "$release/bin/holdfast" "$@"
