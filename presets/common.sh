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

# unit_options UNIT OPTION...: prints these options of the unit's command, each with its value.
unit_options() {
    command_line=$(unit_property ExecStart "$1" | sed 's/.* argv\[\]=//; s/ ; ignore_errors=.*//')
    shift
    for option in "$@"; do
        printf '%s\n' "$command_line" | grep -oE -e " $option [^ ]+"
    done | tr -d '\n'
}

# inspect_preset NAME: runs the inspection of a preset, and fails if it fails or prints nothing.
inspect_preset() {
    lines=$("$SAFEUSERBIN/presets/$1/inspect")
    code=$?
    printf '%s\n' "$lines"
    [ "$code" = 0 ] || return "$code"
    [ -z "$lines" ] || return 0
    echo "the preset $1 printed nothing" >&2
    return 1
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
