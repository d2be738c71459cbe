# Shared by the scripts of this module: how to find its own Redis, and no other.
# shellcheck shell=sh

# Folder of the data; as a pattern for find.
DATA=$DIR/data
pattern=$(printf %s "$DATA" | sed 's/[][*?\\]/\\&/g')

#: set subject this module's server
#: set programs redis-server | redis-check-rdb | valkey-server | valkey-check-rdb
#: use members working started note

# Succeeds if the process that start_prim has noted still runs. One that has ended may not have been reaped yet.
is_noted() {
    read -r boot number ticks 2>/dev/null <"$SAFEUSERVAR/noted" && [ -n "$ticks" ] &&
        [ "$boot $ticks" = "$(cat /proc/sys/kernel/random/boot_id) $(started "$number")" ] &&
        readlink "/proc/$number/exe" >/dev/null
}

#: use wait_end kill_all

#: set application Redis
#: use may_begin enter_folder make_folder hand_over_entries hand_over own_data report_links

# The names that distributions give the service of this database.
services='redis|redis-server|valkey|valkey-server'

#: use listeners rivals stop_rivals report_user report_rivals become_here become as_user

# Redis, or Valkey, which took its place in some distributions: sets server, client and user.
programs() {
    for name in redis valkey; do
        server=$(command -v "$name-server") || continue
        client=$name-cli
        user=$name
        # With Valkey's package for compatibility, redis-server is Valkey.
        id -u "$user" >/dev/null 2>&1 || user=valkey
        service_account=$(user_or_nobody "$user")
        return 0
    done
    echo "Neither Redis nor Valkey is installed on this server (apt install redis-server)" >&2
    return 1
}

#: use seconds

#: use is_serving is_planning say problem data value_of

#: use account_words exec_as run_as user_or_nobody process_account use_process

#: use unit_property unit_folders look_as as_service reader_of use_reader as_reader read_file

#: preset redis

service_account=nobody
address=127.0.0.1:$PORT

# setting NAME [DEFAULT]: prints the value that redis.conf of this module gives a setting.
setting() {
    redis_setting "$1" "$(cat "$SAFEUSERCONF/redis.conf" 2>/dev/null)" "$2"
}

# Prints the configuration of the server. The last lines override redis.conf, so that no setting
# there can make a takeover lose writes.
whole_configuration() {
    cat "$SAFEUSERCONF/redis.conf"
    echo
    [ -z "$PASSWORD" ] || printf 'requirepass %s\n' "$(redis_quote "$PASSWORD")"
    printf '%s\n' "port $PORT" "dir $(redis_quote "$DATA")" 'daemonize no' 'logfile ""' \
        'appendonly yes' 'appendfsync always' 'no-appendfsync-on-rewrite no' \
        'aof-load-truncated yes'
}

# Succeeds if this module's server serves clients. It admits that it is loading only after a login.
answers() (
    password=${PASSWORD:-$(setting requirepass)}
    [ -z "$password" ] || export REDISCLI_AUTH="$password"
    redis_ready
)

# Sets snapshot and logs to the paths of the snapshot and of the folder of the append-only file, and log to the name of that file.
data_files() {
    snapshot=$DATA/$(setting dbfilename dump.rdb)
    logs=$DATA/$(setting appenddirname appendonlydir)
    log=$(setting appendfilename appendonly.aof)
}

snapshot_id() {
    stat -c '%s %Y' "$snapshot" 2>/dev/null || echo none
}

# Succeeds if there is an append-only file, in the form of Redis 7 or in the earlier one.
has_log() {
    [ ! -e "$logs/$log.manifest" ] && [ ! -e "$DATA/$log" ] || return 0
    # An included file may have given it another name.
    [ -n "$(setting include)" ] && [ -n "$(enter_folder "$DATA" 2>/dev/null && find . -maxdepth 2 -name '*.manifest')" ]
}

# Succeeds if the append-only file is that of a first start, and nothing has ever been written to it.
log_is_unused() {
    [ -e "$DATA/$log" ] && [ ! -s "$DATA/$log" ] && [ ! -e "$logs" ] && return 0
    [ -e "$logs/$log.1.base.rdb" ] && own_data &&
        written=$(as_user find "$logs/" -type f ! -empty ! -name '*.manifest' ! \( -name '*.1.base.rdb' -size 1 \)) &&
        [ -z "$written" ] &&
        as_user "$name-check-rdb" "$logs/$log.1.base.rdb" | grep -q ' 0 keys read'
}

# A snapshot is a valid beginning of an append-only file in the earlier form, which Redis converts by itself.
load_snapshot() {
    own_data || return
    if [ -n "$(as_user ls -A "$logs" 2>/dev/null)" ] && ! log_is_unused; then
        echo "$logs has no manifest, and may be newer than $snapshot. Restore $logs, or move it away." >&2
        return 78
    fi
    if ! as_user "$name-check-rdb" "$snapshot"; then
        echo "$snapshot is damaged, or was written by a newer version. Replace it with a snapshot that $name-check-rdb accepts." >&2
        return 78
    fi
    echo "Redis loads $snapshot, and keeps its data in $logs from now on"
    as_user rm -f "$DATA/$log.new" && as_user cp "$snapshot" "$DATA/$log.new" && as_user sync "$DATA/$log.new" &&
        as_user rm -rf "$logs" && as_user mv -T "$DATA/$log.new" "$DATA/$log" && as_user sync "$DATA"
}
