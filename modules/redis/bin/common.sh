# Shared by the scripts of this module: how to find its own Redis, and no other.
# shellcheck shell=sh

# Folder of the data; as a pattern for find.
DATA=$DIR/data
pattern=$(printf %s "$DATA" | sed 's/[][*?\\]/\\&/g')

# Prints the processes of this module's server: those of its programs that work in its folder, and those that start_prim
# noted, which work in a folder that is mounted no more when replication has failed. A pid file of the data
# does not tell: it is replicated, so it may be of the other server, and name any process of this one.
members() {
    for process in $(working | sort -u); do
        # While the memory of one that ends is taken back, it has no program any more, but its files are still open.
        program=$(readlink "/proc/$process/exe") ||
            { readlink "/proc/$process/cwd" >/dev/null && program=ending; }
        program=${program##*/}
        case ${program% (deleted)} in
            redis-server | redis-check-rdb | valkey-server | valkey-check-rdb | ending) echo "$process" ;;
        esac
    done
}

working() {
    find /proc/[0-9]*/cwd -maxdepth 0 -lname "$pattern" 2>/dev/null | cut -d/ -f3
    [ -r "$SAFEUSERVAR/noted" ] || return 0
    while read -r boot number ticks; do
        [ "$boot" = "$(cat /proc/sys/kernel/random/boot_id)" ] || continue
        # Where it has ended, what is left of its session still keeps its number from others.
        now=$(started "$number")
        [ -z "$now" ] || [ "$now" = "$ticks" ] || continue
        pgrep -s "$number"
        pgrep -P "$number"
    done <"$SAFEUSERVAR/noted"
}

# When a process was started; nothing where there is none.
started() {
    sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d' ' -f20
}

# note PID...: leaders of their sessions, by which all that they start is found.
note() {
    for number in "$@"; do
        echo "$(cat /proc/sys/kernel/random/boot_id) $number $(started "$number")"
    done >"$SAFEUSERVAR/noted"
}

# wait_end SECONDS: succeeds as soon as nothing of it runs any more, fails after that time.
wait_end() {
    left=$(($1 * 5))
    while [ -n "$(members)" ]; do
        [ "$left" -gt 0 ] || return 1
        left=$((left - 1))
        sleep 0.2
    done
}

# Ends all of it now; fails when something outlives that for 10 s.
kill_all() {
    tries=50
    while pids=$(members | tr '\n' ' ') && [ -n "$pids" ]; do
        [ "$tries" -gt 0 ] || return 1
        [ "$tries" -lt 50 ] || echo "is killed: $pids"
        tries=$((tries - 1))
        # shellcheck disable=SC2086 # several numbers
        kill -KILL $pids 2>/dev/null
        sleep 0.2
    done
}

# Data of its own is made only where there was surely none: in an empty folder, on a server that never
# had any. Else a file system that is not mounted would look like a first start.
may_begin() {
    rest=$(find "$DIR" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.holdfast*' ! -name data.new)
    if [ -n "$rest" ]; then
        echo "$DIR has no data of Redis in data/, and is not empty: $rest" >&2
        return 1
    fi
    if [ -e "$SAFEUSERVAR/had-data" ]; then
        echo "$DIR is empty, and this server had data there: is its file system mounted?" >&2
        echo "To begin anew all the same, remove $SAFEUSERVAR/had-data" >&2
        return 1
    fi
}

# The same user may have another number on the other server, whose files these are after a takeover.
own_data() {
    [ "$(stat -c %u "$DATA")" = "$(id -u "$user")" ] && return 0
    echo "$user has another number here than on the other server: all files get a new owner"
    chown -R "$user:" "$DATA"
}

# Runs a command as the user of the database, without any other right.
as_user() {
    (cd / && HOME=/ exec setpriv --reuid="$user" --regid="$(id -g "$user")" --init-groups -- "$@")
}

# Redis, or Valkey, which took its place in some distributions: sets server, client and user.
programs() {
    for name in redis valkey; do
        server=$(command -v "$name-server") || continue
        client=$name-cli
        user=$name
        # With Valkey's package for compatibility, redis-server is Valkey.
        id -u "$user" >/dev/null 2>&1 || user=valkey
        return 0
    done
    echo "Neither Redis nor Valkey is installed on this server (apt install redis-server)" >&2
    return 1
}

# Sets now to the seconds since the server was switched on, a clock that nobody sets.
seconds() {
    read -r now words </proc/uptime
    now=${now%.*}
}

# setting NAME [DEFAULT]: prints the value that redis.conf of this module gives a setting.
setting() {
    value=$(sed -nE "s/^\s*$1\s+([\"']?)(.*[^\"'[:space:]])\1\s*$/\2/Ip" "$SAFEUSERCONF/redis.conf" 2>/dev/null | tail -n 1)
    printf '%s\n' "${value:-$2}"
}

# Succeeds if Redis serves clients, even if only some of them. It admits that it is loading only after a login.
answers() {
    said=$(
        password=${PASSWORD:-$(setting requirepass)}
        [ -z "$password" ] || export REDISCLI_AUTH="$password"
        timeout 3 "$client" -h 127.0.0.1 -p "$PORT" ping 2>&1
    )
    case $said in
        *LOADING*) echo "holdfast-alive: Redis is loading its data" && return 1 ;;
        *'max number of clients'*) echo "holdfast-alive: Redis has as many clients as maxclients allows" ;;
        *MISCONF*) echo "holdfast-alive: Redis cannot save, and refuses writes; its disk may be full" ;;
        *BUSY*) echo "holdfast-alive: Redis is busy with a script" ;;
        # A refused login, as after a change of the password, is an answer too.
        *PONG | *NOAUTH* | *NOPERM*) echo "$said" ;;
        *) echo "$said" && return 1 ;;
    esac
}
