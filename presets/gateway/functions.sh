# The functions that the scripts of this preset share.
# shellcheck shell=sh
# shellcheck source=presets/common.sh
. "$SAFEUSERBIN/presets/common.sh"

file=$(option_value conntrackd.service -C /etc/conntrackd/conntrackd.conf)

# request SECONDS OPTION: sends a request to the daemon, which may be frozen.
request() {
    timeout "$1" conntrackd -C "$file" "$2"
}
