# The functions that the scripts of all presets can use.
# shellcheck shell=sh

# Scripts start as root. They call use_unit before they read a service's files or run its programs.
service_unit='' service_account=''

# Succeeds on a server where the application runs with the data that counts, and so must answer.
is_serving() {
    case $HOLDFAST_STATE in
        PRIM | ALONE | UP) ;;
        *) return 1 ;;
    esac
}

# Succeeds while `holdfast protect` makes its plan. The files of the preset have not been written
# yet, and the other server has no copy of the data.
is_planning() {
    [ "$HOLDFAST_ACTION" = protect ]
}

# say WORD TEXT...: prints one line, whatever the text contains.
say() {
    case $* in
        *'
'*) printf '%s\n' "$*" | paste -sd ' ' ;;
        *) printf '%s\n' "$*" ;;
    esac
}

# problem SENTENCE...: makes `protect` refuse, and puts a module that exists at risk.
problem() {
    if is_planning || [ "$HOLDFAST_STATE" = SECOND ]; then
        say missing "$@"
    else
        say risk "$@"
    fi
}

# data DIRECTORY...: reports those that exist, without the links in their paths. Nobody can make
# another's directory count as data, either with a link or with a setting of the service.
data() (
    for directory in "$@"; do
        case $directory in /*) cd -P "$directory" 2>/dev/null || continue ;; *) continue ;; esac
        maker=
        [ "$PWD" = "$directory" ] ||
            maker=$(namei -l -- "$directory" | awk '/^l/ && $2 != "root" { print $2; exit }')
        for one in "$maker" "$service_account"; do
            case ${one%%:*} in '' | root | "$(stat -c %U .)") continue ;; esac
            (exec_as "$one" test -w .) && continue
            say risk "$directory does not count as data, because ${one%%:*} may have chosen it but" \
                'cannot write to it. Correct its owner, or the link or setting that leads there.'
            continue 2
        done
        say data "$PWD"
    done
)

# rejected COMMAND: reports a configuration with which the next start would fail.
rejected() {
    # The configuration may name replicated files, which the other server has not received yet.
    if is_planning && ! is_serving; then
        echo 'ok The configuration will be tested after the first copy.'
    else
        problem "The application rejects its configuration. Correct what \`$1\` names."
    fi
}

# test_configuration COMMAND...: runs the application's own test of its configuration. After
# use_unit, it does so with look_as.
test_configuration() {
    ${service_account:+look_as "$service_account"} "$@" >/dev/null 2>&1
    report_test $? "$*"
}

# report_test CODE COMMAND: reports how a test of the configuration has ended.
report_test() {
    case $1 in
        0) echo 'ok The application accepts its configuration.' ;;
        125) say risk "\`$2\` was not run, because it could not be given a read-only view of the" \
            'files. Let Holdfast create mount namespaces.' ;;
        *) rejected "$2" ;;
    esac
}

# unit_property NAME UNIT
unit_property() {
    systemctl show --property="$1" --value -- "$2"
}

# units_running PATTERN: prints the units of the module whose program matches this extended
# regular expression. Each of them is one instance of the application.
units_running() {
    for candidate in $(printf %s "$SERVICES" | tr ',;' '  '); do
        if unit_property ExecStart "$candidate" | grep -qE "path=[^ ]*/($1) "; then
            printf '%s\n' "$candidate"
        fi
    done
}

# inspect_presets NAME...: runs their inspections, and fails if one fails or prints nothing.
inspect_presets() {
    code=0
    for preset in "$@"; do
        if ! lines=$("$SAFEUSERBIN/presets/$preset/inspect"); then
            code=1
        elif [ -z "$lines" ]; then
            echo "the preset $preset printed nothing" >&2
            code=1
        fi
        printf '%s\n' "$lines"
    done
    return "$code"
}

# unit_variable UNIT NAME: prints a variable of the unit's environment.
unit_variable() {
    {
        unit_property Environment "$1" | xargs -r printf '%s\n'
        unit_property EnvironmentFiles "$1" | sed 's/ (ignore_errors=.*//' |
            xargs -rd '\n' grep -hs =
    } | sed -n "s/^\s*$2\s*=\s*//p" | tail -n 1 | tr -d "\"'\r"
}

# unit_words UNIT: prints each word of the unit's command on a line, with its variables expanded.
unit_words() {
    unit_property ExecStart "$1" | sed 's/.* argv\[\]=//; s/ ; ignore_errors=.*//' | tr ' ' '\n' |
        while read -r word; do
            case $word in *'$'*) ;; *) printf '%s\n' "$word" && continue ;; esac
            for name in $(printf '%s\n' "$word" | grep -oE '^\$\w+$|\$\{\w+\}'); do
                value=$(unit_variable "$1" "$(echo "$name" | tr -d '{$}')")
                word=${word%%"$name"*}$value${word#*"$name"}
            done
            printf '%s\n' "$word"
        done | tr -s ' \t' '\n'
}

# unit_options UNIT 'OPTION|OPTION': prints these options of the unit's command with their values.
unit_options() {
    unit_words "$1" | grep -A 1 --no-group-separator -xE -e "$2" | paste -sd ' '
}

# option_value UNIT 'SHORT|LONG' DEFAULT: prints the value that the unit gives to an option.
option_value() {
    unit_words "$1" | awk -v option="^($2)=?" -v value="$3" '
        follows { value = $0; follows = 0; next }
        sub(option, "") { value = $0; follows = $0 == "" }
        END { print value }'
}

# data_lines: like `data`, for one directory on each line of the input. A path ends before its first
# variable, such as %u. Twenty directories with one parent are reported as that parent.
data_lines() {
    sed 's|/[^/]*%.*||; s|\(.\)/*$|\1|' | sort -u | awk '
        { parent = $0; sub("/[^/]*$", "", parent); parents[$0] = parent; children[parent]++ }
        END { for (path in parents) print (children[parents[path]] < 20 ? path : parents[path]) }' |
        sort -u | while IFS= read -r path; do data "$path"; done
}

# compare_accounts: reads the names of users, who need the same number on each server.
compare_accounts() {
    numbers=$(sort -u | grep . | while read -r name; do
        printf '%s\n' "$name=$(id -u -- "$name" 2>/dev/null || echo none)"
    done)
    # The names come from the data, of which the other server has no copy yet.
    is_planning || say alike "the numbers of the application's users:" "$numbers"
}

# compare_outside DIRECTORY FILE: compares a file between the servers, unless it lies in the
# directory that preset.json already compares.
compare_outside() {
    case $2 in
        "$1"/*) ;;
        *) say alike "the checksum of $2:" "$(
            as_reader "$2" cksum -- "$2" 2>/dev/null | cut -d ' ' -f 1,2 | grep . || echo none
        )" ;;
    esac
}

# unit_command UNIT PATTERN: prints the command with which the unit will start this program, even
# from within `sh -c`. Fails if it names no such program. Words that contain blanks fall apart.
unit_command() {
    unit_property ExecStart "$1" | grep -qE "$2" || return
    unit_words "$1" | paste -sd ' ' |
        sed -nE "s,^(.* exec |.*sh -c )?(([^ ]*/)?($2)( |$)),\2,p" | grep .
}

# unit_process UNIT PATTERN: prints the unit's oldest process with such a name, or fails.
unit_process() (
    pid=$(unit_property MainPID "$1")
    grep -sqxE "$2" "/proc/$pid/comm" && echo "$pid" && exit
    group=$(unit_property ControlGroup "$1")
    [ -n "$group" ] || exit 1
    all=$(grep -sh . "/sys/fs/cgroup$group/cgroup.procs" \
        "/sys/fs/cgroup/systemd$group/cgroup.procs" | paste -sd ,)
    ps -o pid=,comm= --sort=start_time,pid -p "$all" 2>/dev/null |
        sed -nE "s/^ *([0-9]+) ($2)$/\1/p" | grep -m 1 .
)

# Prints the units of the module, and their parts that run or that they start, such as the clusters
# of postgresql.service.
units_with_parts() {
    for whole in $(printf %s "$SERVICES" | tr ',;' '  '); do
        printf '%s\n' "$whole"
        for part in $(unit_property ConsistsOf "$whole"); do
            systemctl is-active --quiet -- "$part" ||
                unit_property Wants,Requires "$whole" | grep -qwF -- "$part" || continue
            printf '%s\n' "$part"
        done
    done | sed 's/\.service$//' | sort -u
}

# sockets_of PID: prints where a process listens: first the paths of its Unix sockets, and then
# ADDRESS:PORT for TCP, each in the order in which it has opened them.
sockets_of() {
    {
        sed -nE 's,^(\S+ +){3}00010000 +(\S+ +){2}([0-9]+) /,\3 /,p' /proc/net/unix
        ss -Hltne | sed -nE 's/^(\S+ +){3}(\S+) .* ino:([0-9]+).*/\3 \2/p'
        find "/proc/$1/fd" -lname 'socket:*' -printf '%l\n' 2>/dev/null | tr -cd '0-9\n'
    } | awk 'NF > 1 { places[$1] = substr($0, length($1) + 2); next }
        places[$1] ~ /^\// { print places[$1]; next }
        places[$1] != "" { tcp = tcp places[$1] "\n" }
        END { printf "%s", tcp }'
}

# account_words ACCOUNT: prints the words, one in each line, that make a command run with an account,
# without this shell's variables, and unable to gain rights. An account is a user, or
# USER:GID:GID,GID:+CAPABILITY,+CAPABILITY.
account_words() (
    IFS=: read -r who gid gids capabilities <<END
${1:-root}
END
    IFS=: read -r _ _ uid own_gid _ home _ <<END
$(getent passwd -- "$who")
END
    printf '%s\n' setpriv --no-new-privs "--reuid=${uid:-$who}" "--regid=${gid:-$own_gid}"
    if [ -z "$gid" ]; then
        echo --init-groups
    else
        echo "--groups=${gids:-$gid}"
        for kind in bounding-set inh-caps ambient-caps; do
            echo "--$kind=-all${capabilities:+,$capabilities}"
        done
    fi
    # setpriv still has root's capabilities when it opens a program, so it only starts env.
    printf '%s\n' -- env -i "PATH=$PATH" "HOME=${home:-/}" "USER=$who" "LOGNAME=$who"
)

# exec_as ACCOUNT COMMAND...: replaces this shell with the command, in the present directory.
exec_as() {
    switch=$(account_words "$1") && shift || exit
    set -f
    IFS=$(printf '\n\t')
    # shellcheck disable=SC2086 # one word in each line
    exec $switch "$@"
}

# run_as ACCOUNT COMMAND...: unlike runuser, this writes nothing to the system's log.
run_as() (
    cd / && exec_as "$@"
)

# user_or_nobody USER: prints the user if it exists.
user_or_nobody() {
    id -un -- "$1" 2>/dev/null || echo nobody
}

# unit_account UNIT: prints the account of the unit's command, with those of its capabilities that
# concern files and sockets. If systemd does not answer, that is nobody.
unit_account() (
    shown=$(systemctl show -p User,Group,SupplementaryGroups,DynamicUser,UID,ExecStartEx \
        -p AmbientCapabilities,CapabilityBoundingSet -- "$1") || { echo nobody && exit; }
    shown=$(printf '%s\n' "$shown" | sed 's/=/ /')
    who=$(value_of User "$shown")
    if [ "$(value_of DynamicUser "$shown")" = yes ] && ! id -- "$who" >/dev/null 2>&1; then
        # systemd prefers the number that the unit's state has, unless another user has taken it.
        state=$(unit_property StateDirectory "$1")
        who=$(value_of UID "$shown" | grep -xE '[0-9]{1,5}') ||
            { who=$(stat -c %u "/var/lib/private/${state%%[ :]*}") && ! id "$who" >&2; } ||
            who=nobody
    fi 2>/dev/null
    ! value_of ExecStartEx "$shown" | grep -qE ' ; flags=[^;]*(privileged|no-setuid)' || who=root
    who=$(id -un -- "${who:-root}" 2>/dev/null || echo "$who")
    gids=$(
        getent group -- "$(value_of Group "$shown")" | cut -d : -f 3
        id -G -- "$who" 2>/dev/null || echo "$who"
        value_of SupplementaryGroups "$shown" | xargs -r getent group -- | cut -d : -f 3
    )
    gids=$(say "$gids" | tr ' ' ,)
    if [ "$who" = root ]; then kind=CapabilityBoundingSet; else kind=AmbientCapabilities; fi
    printf '%s:%s:%s:' "$who" "${gids%%,*}" "$gids"
    value_of "$kind" "$shown" | grep -oE 'cap_(chown|dac_\w+|fowner|set[ug]id|net_\w+)' |
        sed 's/^cap_/+/' | paste -sd ,
)

# process_account PID: prints the real account of a process. Anybody can start a set-user-ID program
# under any name, so that of such a program is nobody.
process_account() (
    if cd "/proc/$1" && ids=$(awk '/^[UG]id:/ { printf "%s:", $2 }
        sub(/^Groups:/, "") { OFS = ","; $1 = $1; print }' status) &&
        [ ! -u exe ] && [ ! -g exe ] && [ -e exe ]; then
        who=$(id -un "${ids%%:*}") || who=${ids%%:*}
        if [ "$who" = root ]; then echo root; else printf '%s\n' "$who:${ids#*:}"; fi
    else
        echo nobody
    fi 2>/dev/null
)

# use_unit UNIT: makes as_service, read_file, data, compare_outside and test_configuration work with
# the rights of this unit, and sets service_account.
use_unit() {
    service_unit=$1
    service_account=$(unit_account "$1")
}

# use_process PID: continues with the account of this process, unless the unit has named a user.
use_process() {
    case ${service_account%%:*} in '' | root) service_account=$(process_account "$1") ;; esac
}

# as_service COMMAND...: runs a command that only reads, with the rights of the service. It starts
# in the present directory, if the service can reach that.
as_service() (
    # shellcheck disable=SC2016 # The inner shell expands them.
    set -- "$service_account" sh -c 'cd "$0" 2>/dev/null; exec "$@"' "$PWD" "$@"
    if [ -n "$service_unit" ] && [ "$(unit_property DynamicUser "$service_unit")" = yes ]; then
        look_as "$@"
    else
        run_as "$@"
    fi
)

# reader_of PATH: prints the account of the service. If that is root, but a part of the path belongs
# to another user, who could replace it with a link, it prints that user.
reader_of() {
    case ${service_account%%:*} in
        '' | root) namei -l -- "$(realpath -ms -- "$1")" | awk '
            NR > 1 && /^[^ ]/ && $2 != "root" { who = $2; exit }
            END { print (who == "" ? "root" : who ~ /^[0-9]+$/ ? who ":" who : who) }' ;;
        *) printf '%s\n' "$service_account" ;;
    esac
}

# use_reader PATH: continues with that account.
use_reader() {
    service_account=$(reader_of "$1")
}

# as_reader PATH COMMAND...: like as_service, with the account that reader_of prints.
as_reader() (
    use_reader "$1"
    shift
    as_service timeout 10 "$@"
)

# read_file FILE: prints a regular file that the service can read.
read_file() {
    [ -f "$1" ] && as_reader "$1" cat -- "$1"
}

# only_root_changes PATH: succeeds if it exists, and nobody else can change it or the way to it.
only_root_changes() {
    [ -e "$1" ] && namei -l -- "$1" |
        awk 'NR > 1 && ($2 != "root" || /^[^l]....(w|...w)/) { exit 1 }'
}

# enter_folder PATH [create]: changes to a folder, and follows no link that another user than root
# can have made. Whatever is renamed afterwards, `.` remains that folder.
enter_folder() {
    case $1 in /*) cd / || return ;; esac
    way_left=$1/ way_links=0
    while [ -n "$way_left" ]; do
        way_step=${way_left%%/*} way_left=${way_left#*/}
        case $way_step in
            '' | .) continue ;;
            ..) way_next=${PWD%/*} ;;
            *) way_next=${PWD%/}/$way_step ;;
        esac
        if [ ! -L "./$way_step" ]; then
            [ -z "${2-}" ] || [ -e "./$way_step" ] || mkdir -m 755 "./$way_step" || return
            cd -P "./$way_step" || return
            [ "${PWD%/}" != "$way_next" ] || continue
        elif [ $((way_links += 1)) -le 40 ] && [ "$(find . "./$way_step" -maxdepth 0 -uid 0 \
            \( -type l -o ! -perm /022 -o -perm -1000 \) -printf x)" = xx ]; then
            way_left=$(readlink "./$way_step")/$way_left
            case $way_left in /*) cd / || return ;; esac
            continue
        fi
        printf '%s\n' "$way_next is a link that root does not follow. Put the folder itself there." >&2
        cd / && return 1
    done
}

# unit_folders UNIT: prints the folders that systemd creates when it starts the unit.
unit_folders() {
    for pair in Runtime:/run State:/var/lib Cache:/var/cache Logs:/var/log; do
        unit_property "${pair%:*}Directory" "$1" | tr ' ' '\n' | sed -n "s/:.*//; s,^.,${pair#*:}/&,p"
    done
}

# look_as ACCOUNT COMMAND...: like run_as, but all files are read-only for the command. What it adds
# to /run and /tmp, or writes to the folder $service_logs in /var/log, is discarded. After use_unit,
# it finds the folders that systemd would create. Returns 125 if this view cannot be made.
# shellcheck disable=SC2016 # The inner shell expands them.
look_as() (
    view='
        trap "exit 125" EXIT
        set -ef
        owner=$1 folders=$2 logs=$3 real=/dev/shm/real
        shift 3
        mounts=$(sed -nE "/^\S+ \/(proc|sys)[ \/]/d; /^\S+ \S+ (autofs|nsfs|devpts) /d
            s/[\\\\]/&0/g; s/^\S+ (\S+) \S+ rw.*/\1/p" /proc/self/mounts)
        for place in $mounts; do
            place=$(printf %b "$place")
            mount -nci -o remount,bind,ro "$place" 2>/dev/null || [ ! -w "$place" ] ||
                ! mountpoint -q "$place" || exit
        done
        mount -n -t tmpfs tmpfs /dev/shm
        mkdir $real
        mount -n --rbind / $real
        # Makes a folder writable, by replacing it with one that has links to its entries.
        open_folder() {
            [ -d "$real$1" ] && [ ! -w "$1" ] && [ ! -L "$real$1" ] || return 0
            if [ -L "$1" ]; then rm "$1" && mkdir "$1"; else mount -n -t tmpfs tmpfs "$1"; fi
            find "$real$1" -mindepth 1 -maxdepth 1 -exec ln -st "$1" {} + || :
            chown --reference="$real$1" "$1"
            chmod --reference="$real$1" "$1"
        }
        open_parents() {
            case $1 in /run/* | /var/*/*) open_parents "${1%/*}" && open_folder "${1%/*}" ;; esac
        }
        for place in /run /run/lock /tmp; do open_folder $place; done
        if [ -d "$logs" ] && open_parents "$logs" && [ -w "${logs%/*}" ]; then
            rm "$logs"
            cp -a --attributes-only "$real$logs" "$logs" || :
        fi
        for place in $folders; do
            case $(readlink "$real$place") in *private/*) ;; *) [ ! -e "$place" ] || continue ;; esac
            open_parents "$place"
            rm -f "$place" && install -d -o "$owner" "$place" || continue
            state=$real/var/lib/private/${place#/var/lib/}
            [ ! -d "$state" ] || [ "$(readlink -e "$state")" != "$state" ] ||
                mount -n --rbind "$state" "$place"
        done
        exec "$@"'
    folders=$([ -z "$service_unit" ] || unit_folders "$service_unit")
    cd / && unshare --mount true || exit 125
    account=$1
    shift
    switch=$(account_words "$account") || exit
    set -f
    IFS=$(printf '\n\t')
    # shellcheck disable=SC2086 # one word in each line
    exec unshare --mount --propagation slave sh -c "$view" sh "${account%%:*}" "$folders" \
        "${service_logs-}" $switch "$@"
)

# value_of NAME TEXT: prints the rest of each line of the text that begins with this word.
value_of() {
    printf '%s\n' "$2" | sed -n "s/^$1\s\s*//p"
}

# has_other_server PATTERN: succeeds if the module also has a server with another command.
has_other_server() {
    printf '%s\n' "$SERVICES" | grep -q '[^ ,;][ ,;][ ,;]*[^ ,;]' || return
    for candidate in $(printf %s "$SERVICES" | tr ',;' '  '); do
        case $(unit_property Type "$candidate") in
            '' | oneshot) ;;
            *) unit_property ExecStart "$candidate" | grep -qE "$1" || return 0 ;;
        esac
    done
    return 1
}

# expect_port APPLICATION PORTS PATTERN: reports that the module's port is not among these, unless
# it may be that of another program, such as a web server.
expect_port() {
    [ -z "$PORT" ] || printf '%s\n' "$2" | grep -qwE "$PORT|unknown" || has_other_server "$3" ||
        problem "At its next start, $1 will not listen on the port that the module checks." \
            "Set its port to $PORT again, or change the port in the module's userconfig.xml."
}

# stamp_of PID: sets stamp to a line that changes when the process ends, and every five minutes.
# Like recall and remember, it starts no program, because health checks run all the time.
stamp_of() {
    {
        read -r stamp_boot </proc/sys/kernel/random/boot_id &&
            read -r stamp_now _ </proc/uptime &&
            read -r _ stamp_name _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ stamp_start _ <"/proc/$1/stat"
    } 2>/dev/null || return
    stamp="$stamp_boot $((${stamp_now%.*} / 300)) $1 $stamp_name $stamp_start"
}

# remember NAME LINE...: keeps the lines for the next run of the script.
remember() {
    memory=$SAFEUSERVAR/remembered.$1
    shift
    [ ! -d "$SAFEUSERVAR" ] || { printf '%s\n' "$@" >"$memory"; } 2>/dev/null || :
}

# recall NAME VARIABLE...: reads these lines into the variables. Fails if one is missing.
recall() {
    memory=$SAFEUSERVAR/remembered.$1
    shift
    [ -d "$SAFEUSERVAR" ] && [ -f "$memory" ] || return
    for memory_name in "$@"; do
        IFS= read -r "${memory_name?}" || return
    done <"$memory"
}

# stamp_instances PATTERN: sets all_stamps to a line that changes when one of $instances ends, and
# when any unit starts or stops. Fails if systemd does not show that.
stamp_instances() {
    all_stamps="$1 $SERVICES"
    for run in /run/systemd/units/invocation:*; do all_stamps="$all_stamps ${run##*:}"; done
    [ -L "$run" ] || return
    for one in $instances; do
        stamp_of "${one%%:*}" || return
        all_stamps="$all_stamps $stamp"
    done
}

# find_instances PATTERN: sets instances to PID:UNIT for each unit that has such a process.
find_instances() {
    memory_key=${0%/*} known_stamps=
    memory_key=${memory_key##*/}
    recall "$memory_key" instances known_stamps && stamp_instances "$1" &&
        [ "$all_stamps" = "$known_stamps" ] && return
    instances='' is_complete=yes
    stamp_instances "$1"
    runs_before=$all_stamps
    for unit in $(units_with_parts); do
        if pid=$(unit_process "$unit" "$1"); then
            instances="$instances $pid:$unit"
        elif ! is_idle "$unit"; then
            is_complete=
        fi
    done
    [ -n "$instances" ] && [ -n "$is_complete" ] && stamp_instances "$1" || return 0
    case $all_stamps in "$runs_before "*) remember "$memory_key" "$instances" "$all_stamps" ;; esac
}

# is_idle UNIT: succeeds if the unit gets no further process unless it is started.
is_idle() {
    case $(unit_property SubState "$1") in
        exited | dead) ;;
        *) return 1 ;;
    esac
}

# all_answer PATTERN FUNCTION: for `ready`, calls the function with the process of each instance.
# One that does not run is left to the monitor of its unit. One that does not answer is marked, so
# that the next stop does not wait minutes for it.
all_answer() {
    alive=''
    find_instances "$1"
    for one in $instances; do
        pid=${one%%:*} unit=${one#*:}
        said=$("$2" "$pid" 2>&1)
        code=$?
        mark=$SAFEUSERVAR/unresponsive.$unit
        [ ! -e "$mark" ] || rm -f "$mark"
        case $code:$said in
            0:holdfast-alive:*) alive=$said ;;
            0:*) ;;
            *:holdfast-alive:*) say "$said" && return 1 ;;
            *)
                [ ! -d "$SAFEUSERVAR" ] || touch "$mark"
                say "$unit does not answer. $said"
                return 1
                ;;
        esac
    done
    [ -n "$instances" ] || { say "No process of $SERVICES has the name $1." && return 1; }
    if [ -n "$PORT" ] && [ -z "$(ss -Hltn "sport = :$PORT")" ]; then
        echo "Nothing listens on port $PORT."
        return 1
    fi
    [ -z "$alive" ] || say "$alive"
}
