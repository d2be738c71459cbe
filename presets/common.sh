# The functions that the scripts of all presets can use.
# shellcheck shell=sh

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
    printf '%s\n' "$*" | paste -sd ' '
}

# problem SENTENCE...: makes `protect` refuse, and puts a module that exists at risk.
problem() {
    if is_planning || [ "$HOLDFAST_STATE" = SECOND ]; then
        say missing "$@"
    else
        say risk "$@"
    fi
}

# data DIRECTORY...: reports those that exist, without the links in their paths.
data() {
    for directory in "$@"; do
        case $directory in
            /*) [ ! -d "$directory" ] || say data "$(readlink -e "$directory")" ;;
        esac
    done
}

# rejected COMMAND: reports a configuration with which the next start would fail.
rejected() {
    # The configuration may name replicated files, which the other server has not received yet.
    if is_planning && ! is_serving; then
        echo 'ok The configuration will be tested after the first copy.'
    else
        problem "The application rejects its configuration. Correct what \`$1\` names."
    fi
}

# test_configuration COMMAND...: runs the application's own test of its configuration.
test_configuration() {
    if "$@" >/dev/null 2>&1; then
        echo 'ok The application accepts its configuration.'
    else
        rejected "$*"
    fi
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
        *) say alike "the checksum of $2:" "$(cksum 2>/dev/null <"$2" || echo none)" ;;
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

# run_as USER COMMAND...: unlike runuser, this writes nothing to the system's log.
run_as() (
    account=${1:-root}
    shift
    cd / && exec setpriv --reuid="$account" --regid="$(id -g "$account")" --init-groups \
        --reset-env -- "$@"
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

# all_answer PATTERN FUNCTION: for `ready`, calls the function with the process of each instance.
# One that does not run is left to the monitor of its unit. One that does not answer is marked, so
# that the next stop does not wait minutes for it.
all_answer() {
    found='' alive=''
    for unit in $(units_with_parts); do
        pid=$(unit_process "$unit" "$1") || continue
        found=yes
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
    [ -n "$found" ] || { say "No process of $SERVICES has the name $1." && return 1; }
    if [ -n "$PORT" ] && [ -z "$(ss -Hltn "sport = :$PORT")" ]; then
        echo "Nothing listens on port $PORT."
        return 1
    fi
    [ -z "$alive" ] || say "$alive"
}
