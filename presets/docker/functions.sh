# Shared by the scripts of this preset.
# shellcheck shell=sh
# shellcheck source=presets/common.sh
. "${0%/*}/../common.sh"

# ask SECONDS ARGUMENT...: runs docker for this server's engine, whatever context root has chosen.
ask() (
    seconds=$1
    shift
    exec timeout "$seconds" docker --host unix:///run/docker.sock "$@"
)

settings_file() {
    option_value docker.service --config-file /etc/docker/daemon.json
}

# Prints the directory in which Docker's next start keeps its data.
data_root() (
    file=$(settings_file)
    set=$(tr -d '\r\n' 2>/dev/null <"$file" | sed -nE 's/.*"data-root"\s*:\s*"([^"]+)".*/\1/p')
    realpath -m -- "$(option_value docker.service --data-root "${set:-/var/lib/docker}")"
)
