# Shared by the scripts of this module: how to find its own PostgreSQL, and no other. Clients wait for what start_prim
# and ready do at a takeover, so what the shell can do itself is not left to another process.
# shellcheck shell=sh

# Folder of the data; as a pattern for find.
DATA=$DIR/data
case $DATA in
    *[][*?\\]*) pattern=$(printf %s "$DATA" | sed 's/[][*?\\]/\\&/g') ;;
    *) pattern=$DATA ;;
esac

# Prints the processes of this module's server: those of its programs that work in its folder, and those that start_prim
# noted, which work in a folder that is mounted no more when replication has failed. A pid file of the data
# does not tell: it is replicated, so it may be of the other server, and name any process of this one. Some may be named twice.
members() {
    for process in $(working); do
        # While the memory of one that ends is taken back, it has no program any more, but its files are still open.
        program=$(readlink "/proc/$process/exe") ||
            { readlink "/proc/$process/cwd" >/dev/null && program=ending; }
        program=${program##*/}
        case ${program% (deleted)} in
            postgres | ending) echo "$process" ;;
        esac
    done
}

working() {
    for found in $(find /proc/[0-9]*/cwd -maxdepth 0 -lname "$pattern" 2>/dev/null); do
        found=${found#/proc/}
        echo "${found%/cwd}"
    done
    [ -r "$SAFEUSERVAR/noted" ] || return 0
    read -r this </proc/sys/kernel/random/boot_id
    while read -r boot number ticks; do
        [ "$boot" = "$this" ] || continue
        # Where it has ended, what is left of its session still keeps its number from others.
        now=$(started "$number")
        [ -z "$now" ] || [ "$now" = "$ticks" ] || continue
        pgrep -s "$number"
        pgrep -P "$number"
    done <"$SAFEUSERVAR/noted"
}

# When a process was started; nothing where there is none.
started() {
    read -r words 2>/dev/null <"/proc/$1/stat" || return 0
    # shellcheck disable=SC2086 # several words; what is before them is its name, which may have blanks
    set -- ${words##*) }
    echo "${20}"
}

# Succeeds if a process exists and is not a zombie.
lives() {
    read -r words 2>/dev/null <"/proc/$1/stat" || return 1
    words=${words##*) }
    [ "${words%% *}" != Z ]
}

# note PID...: leaders of their sessions, by which all that they start is found.
note() {
    read -r this </proc/sys/kernel/random/boot_id
    for number in "$@"; do
        echo "$this $number $(started "$number")"
    done >"$SAFEUSERVAR/noted"
}

#: use wait_end kill_all

#: set application PostgreSQL
#: use may_begin enter_folder make_folder begin_data finish_data hand_over_entries hand_over own_data report_links

# The names that distributions give the service of this database.
services='postgresql|postgresql-[0-9]+'

#: use listeners rivals stop_rivals report_user report_directory report_rivals

#: use become_here become as_user

user=postgres
service_account=$user

# read_data NAME: prints the beginning of a file in the data, as the user. It does not wait for a pipe.
read_data() {
    as_user dd if="$DATA/$1" iflag=nonblock count=16 status=none 2>/dev/null
}

# Sets pid to the main process, or fails if it does not run. The pid file may be outdated.
master() {
    pid=$(read_data postmaster.pid)
    pid=${pid%%[!0-9]*}
    [ -n "$pid" ] && members | grep -qx "$pid"
}

#: use seconds

# Succeeds if the last line of the pid file says that the server accepts connections.
says_ready() {
    state=
    while read -r line; do
        state=$line
    done <<END
$(read_data postmaster.pid)
END
    [ "$state" = ready ]
}

#: use is_serving is_planning say problem data value_of rejected

#: use account_words exec_as run_as user_or_nobody process_account use_process

#: preset postgresql

# Succeeds if this module's server accepts connections.
answers() {
    pg_answers "$SOCKETS" "$PORT"
}

# Sets version to that of the data, and bin to its programs. Without data, the newest ones are used.
programs() {
    version=
    if [ -e "$DATA/PG_VERSION" ]; then
        # Until the start, the data may have another owner.
        version=$(read_data PG_VERSION || {
            enter_folder "$DATA" && [ "$(stat -c %h PG_VERSION)" = 1 ] && dd if=PG_VERSION iflag=nofollow,nonblock count=1
        } 2>/dev/null)
        case $version in
            [1-9] | [1-9][0-9] | [1-9].[0-9]) ;;
            *)
                version=
                echo "$DATA/PG_VERSION does not contain a version. Restore that file." >&2
                return 2
                ;;
        esac
        bin=/usr/pgsql-$version/bin
        [ -x "$bin/postgres" ] || bin=/usr/lib/postgresql/$version/bin
        what="$version is"
    else
        bin=$(ls -d /usr/lib/postgresql/*/bin /usr/pgsql-*/bin 2>/dev/null | sort -V | tail -n 1)
        what='is'
    fi
    [ -x "$bin/postgres" ] && return 0
    # Enterprise Linux has one version, among all other programs.
    if found=$(command -v postgres); then
        bin=${found%/*}
        case "$(run_as "$(user_or_nobody "$user")" "$found" --version)." in
            *") $version."* | *") $version"[!0-9]*) return 0 ;;
        esac
        [ -n "$version" ] || return 0
    fi
    echo "PostgreSQL $what not installed on this server (apt install postgresql)" >&2
    return 1
}

# An index over texts is in the order of the C library that built it; another version may have another order.
compare_libc() {
    libc=$(getconf GNU_LIBC_VERSION 2>/dev/null) || return 0
    if ! built=$(read_data holdfast-libc) || [ -z "$built" ]; then
        as_user rm -f "$DATA/holdfast-libc"
        echo "$libc" | as_user dd of="$DATA/holdfast-libc" conv=excl status=none
    elif [ "$built" != "$libc" ]; then
        echo "WARNING: indexes over texts were built with $built, and this server has $libc. Where the collation of a database" \
            "is that of a language (psql -l), not C or C.UTF-8, they may miss rows: run REINDEX DATABASE there, then remove" \
            "$DATA/holdfast-libc. Best let both servers have the same release of the system."
    fi
}
