# Shared by the scripts of this module: how to find its own MariaDB, and no other.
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
            mariadbd | mysqld | ending) echo "$process" ;;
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

# Succeeds if a new database may be created: in an empty folder, at the first start of the mirror. At any other time, the
# data is lost or not mounted, and an empty database would hide that.
may_begin() {
    rest=$(find "$DIR/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.holdfast*' ! -name data.new \
        ! \( -name data -type d -empty \) -print -quit)
    if [ -n "$rest" ]; then
        echo "$DIR has no data of MariaDB in data/, and is not empty: it contains $rest. Put the complete database into $DATA." >&2
        return 1
    fi
    [ "$HOLDFAST_ACTION" != failover ] || touch "$SAFEUSERVAR/had-data"
    if [ "$HOLDFAST_ACTION" = failover ] || [ -e "$SAFEUSERVAR/had-data" ]; then
        echo "If you want an empty database, stop the mirror and remove $SAFEUSERVAR/had-data."
        echo "$DIR is empty, although this mirror has run before. Mount or restore its data." >&2
        return 1
    fi
}

# own_data [FOLDER...]: gives the user everything in the data and in these folders. It may have another number on the other
# server, and single files may have been restored by root. Links are not followed.
own_data() {
    stranger=$(find "$@" "$DATA/" ! -user "$user" ! -name 'holdfast-*' -print -quit) || return 1
    [ -n "$stranger" ] || return 0
    echo "$stranger does not belong to $user: all such files get a new owner"
    # What the user has beside the data comes first, because only the folder of the data tells its former number.
    former=$(stat -c %u "$DATA/") || return 1
    if [ "$former" != 0 ] && [ "$former" != "$(id -u "$user")" ]; then
        find "$DIR/" -samefile "$DATA/" -prune -o -uid "$former" -exec chown -h "$user:" {} + || return 1
    fi
    # Servers refuse a private key of their own that others can read.
    find "$DATA/" -type f -name '*.key' -uid 0 -exec chmod go= {} + &&
        find "$@" "$DATA/" ! -user "$user" -exec chown -h "$user:" {} +
}

# The names that distributions give the service of this database.
services='mariadb|mysql|mysqld'

# Prints what listens on the port of the module, or on its socket.
listeners() {
    ss -Hltn "$@" "sport = :$PORT" 2>/dev/null
    [ -z "$socket" ] || ss -Hlx "$@" src "$socket" 2>/dev/null
}

# Prints the distribution's services of this database that listen there. Instances on other ports are not in the way.
rivals() {
    [ -n "$(listeners)" ] || return 0
    for process in $(listeners -p | grep -o 'pid=[0-9]*'); do
        sed -nE "s,^[^/]*/system\.slice/([^/]*\.slice/)?(($services)(@[^/]*)?\.service)\$,\2,p" "/proc/${process#pid=}/cgroup"
    done 2>/dev/null | sort -u
}

# Stops these services, except at the first start of the mirror, when they may still have the real data and clients.
stop_rivals() {
    [ "$HOLDFAST_ACTION" = failover ] || [ -e "$SAFEUSERVAR/had-data" ] || return 0
    for unit in $(rivals); do
        echo "stopping $unit, which listens in the place of this module"
        timeout 10 systemctl stop "$unit" && continue
        echo "killing $unit, which has not ended within 10 s"
        systemctl kill --signal=KILL "$unit"
        timeout 10 systemctl stop "$unit" || return 1
    done
}

# Runs a command as the user of the database, without any other right.
as_user() {
    (cd / && HOME=/ exec setpriv --reuid="$user" --regid="$(id -g "$user")" --init-groups -- "$@")
}

user=mysql
socket=$SOCKETS/mysqld.sock

# The program of the server; fails when it is not installed.
programs() {
    # Enterprise Linux keeps it where no shell looks.
    server=$(PATH=$PATH:/usr/libexec && { command -v mariadbd || command -v mysqld; }) && return 0
    echo "MariaDB is not installed on this server (apt install mariadb-server)" >&2
    return 1
}

# Sets now to the seconds since the server was switched on, a clock that nobody sets.
seconds() {
    read -r now words </proc/uptime
    now=${now%.*}
}

# Does it answer? Its refusal to let somebody in is an answer, too.
answers() {
    timeout 4 mariadb-admin --no-defaults --socket="$socket" --connect-timeout=3 ping
}
