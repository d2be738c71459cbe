# The functions that the scripts of this preset share.
# shellcheck shell=sh
# shellcheck source=presets/common.sh
. "$SAFEUSERBIN/presets/common.sh"

our_file=/etc/mosquitto/conf.d/zz-holdfast.conf

# included DIRECTORY: prints its files in Mosquitto's order, with the one that `protect` will add.
# That order is AaBb, so the key for sorting has the capital before each letter.
included() {
    folder=$(as_service readlink -e -- "$1") || return
    planned=$(readlink -m "$our_file")
    {
        as_service find -L "$folder" -maxdepth 1 -type f -name '*.conf'
        if is_planning && [ "$folder" = "${planned%/*}" ]; then echo "$planned"; fi
    } | sed 'h; s/./\U&\E&/g; G; s/\n/\t/' | LC_ALL=C sort -u | cut -f 2 | while read -r part; do
        if is_planning && [ "$part" = "$planned" ]; then
            text=$(cat "${0%/*}/zz-holdfast.conf")
        else
            text=$(read_file "$part" </dev/null) || exit
        fi
        printf '%s\n' "$text" | tr -d '\r'
    done
}

# read_settings UNIT: sets $file and $settings. A broker cannot be asked for its settings, so this
# reads them as it does.
read_settings() {
    use_unit "$1"
    file=$(option_value "$1" '-c|--config-file' '')
    working_directory=$(unit_property WorkingDirectory "$1" | sed 's/^[!-]//')
    settings=$(
        cd "${working_directory:-/}" && text=$(read_file "$file") || exit
        use_reader "$file"
        printf '%s\n' "$text" | tr -d '\r' | while read -r name value; do
            case $name in
                include_dir) (use_reader "$value" && included "$value") || exit ;;
                *) printf '%s\n' "$name $value" ;;
            esac
        done
    )
}

# setting NAME: the last line counts.
setting() {
    printf '%s\n' "$settings" | sed -n "s/\s*$//; s/^\s*$1\s\+//p" | tail -n 1
}

# store_of UNIT: prints the path of the broker's store.
store_of() {
    location=$(unit_variable "$1" MOSQUITTO_PERSISTENCE_LOCATION)
    location=${location:-$(setting persistence_location)}
    name=$(setting persistence_file)
    (cd "${working_directory:-/}" && readlink -m "${location:+$location/}${name:-mosquitto.db}")
}

# saves UNIT STORE SECONDS: asks the broker to save, and succeeds when it has replaced this file.
saves() {
    former=$(stat -c '%i %y' "$2" 2>/dev/null)
    is_asked=false
    for _ in $(seq "$(($3 * 10))"); do
        if ! $is_asked; then
            pid=$(unit_property MainPID "$1")
            [ "${pid:-0}" != 0 ] || return
            # The signal would end a broker that is still starting, and has no handler for it yet.
            caught=$(sed -n 's/^SigCgt:.*\(...\)$/\1/p' "/proc/$pid/status")
            [ $((0x0$caught & 0x200)) != 0 ] && kill -USR1 "$pid" && is_asked=true
        fi
        sleep 0.1
        [ "$(stat -c '%i %y' "$2" 2>/dev/null)" = "$former" ] || return 0
    done
    return 1
}
