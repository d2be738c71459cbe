# The checks of Redis and Valkey, which the preset and the ready-made module share. The caller sets
# client to redis-cli or valkey-cli, address to a socket or ADDRESS:PORT, instance to its name, and
# configuration to what the next start will read. Passwords never appear in a command line.
# shellcheck shell=sh disable=SC2154

# redis_quote TEXT: prints it as one word of a configuration or a command.
redis_quote() {
    printf '%s' "$1" | LC_ALL=C sed -z 's/[\\"]/\\&/g; s/\n/\\n/g; s/.*/"&"/'
}

# redis_setting NAME TEXT [DEFAULT]: prints the value that a configuration gives a setting last.
redis_setting() {
    printf '%s\n' "$2" | LC_ALL=C sed -nE "s/\s+$//; s/^\s*$1\s+//Ip" | LC_ALL=C awk -v word="$3" '
        function digit(at) { return index("123456789abcdef", tolower(substr(word, at, 1))) }
        { word = $0 }
        END {
            quote = substr(word, 1, 1)
            if (quote != "\"" && quote != "\047") { print word; exit }
            for (i = 2; i < length(word); i++) {
                c = substr(word, i, 1)
                if (c == "\\" && (quote == "\"" || substr(word, i + 1, 1) == quote)) {
                    c = substr(word, ++i, 1)
                    if (substr(word, i) ~ /^x[0-9a-fA-F][0-9a-fA-F]/) {
                        c = sprintf("%c", 16 * digit(i + 1) + digit(i + 2))
                        i += 2
                    } else if (index("nrtba", c)) c = substr("\n\r\t\b\a", index("nrtba", c), 1)
                }
                printf "%s", c
            }
            print ""
        }'
}

# redis_expand [DEPTH]: prints the configuration on standard input with the files that it includes.
# A file that cannot be read becomes the line `unreadable FILE`.
redis_expand() {
    grep -avE '^\s*(#|$)' | while read -r key rest; do
        case $key in
            [Ii][Nn][Cc][Ll][Uu][Dd][Ee]) ;;
            *) printf '%s\n' "$key $rest" && continue ;;
        esac
        # shellcheck disable=SC2016 # The inner shell expands the pattern.
        as_service sh -c 'IFS=; printf "%s\n" $0' "$(redis_setting include "include $rest")" \
            </dev/null | while IFS= read -r file; do
            if [ "${1:-0}" -lt 8 ] && text=$(read_file "$file" </dev/null); then
                printf '%s\n' "$text" | redis_expand $((${1:-0} + 1))
            else
                case $file in *[*?[]*) ;; *) say unreadable "$file" ;; esac
            fi
        done
    done
}

# redis_client [COMMAND...]: sends this command, or those on standard input.
redis_client() (
    cd / || exit
    case $address in
        /proc/*/root/*)
            cd -P "${address%%/root/*}/root" || exit
            set -- -s "./${address#*/root/}" "$@"
            ;;
        /*) set -- -s "$address" "$@" ;;
        *) set -- -h "${address%:*}" -p "${address##*:}" "$@" ;;
    esac
    # shellcheck disable=SC2016 # The inner shell expands them.
    exec_as "$service_account" sh -c 'REDISCLI_AUTH=$(cat <&3)
        [ -z "$REDISCLI_AUTH" ] || export REDISCLI_AUTH
        exec timeout 3 "$0" "$@" 3<&-' "$client" "$@" 2>&1 3<<END
$REDISCLI_AUTH
END
)

# redis_locate PID: sets address and client for a running server.
redis_locate() {
    use_process "$1"
    client=$(command -v redis-cli || echo valkey-cli)
    address=$(sockets_of "$1" |
        sed -E 's/^(\*|0\.0\.0\.0):/127.0.0.1:/; s/^\[::\]/::1/; s/^\[(.*)\]/\1/; q')
    # The unit may have a /tmp of its own.
    case $address in /*) [ -S "$address" ] || address=/proc/$1/root$address ;; esac
}

# The health check: succeeds if Redis serves clients, even if only some of them.
redis_ready() {
    said=$(redis_client ping)
    case $said in
        *LOADING*) echo 'holdfast-alive: Redis is loading its data' && return 1 ;;
        *'max number of clients'*)
            echo 'holdfast-alive: Redis has as many clients as maxclients allows' ;;
        *MISCONF*)
            echo 'holdfast-alive: Redis cannot save, and refuses writes; its disk may be full' ;;
        *BUSY*) echo 'holdfast-alive: Redis is busy with a script' ;;
        # A refused login, as after a change of the password, is an answer too.
        *PONG | *NOAUTH* | *NOPERM*) echo "$said" ;;
        *) echo "$said" && return 1 ;;
    esac
}

# Prints the settings of the running server as NAME VALUE. An error could quote a password, so
# nothing else is printed.
redis_facts() (
    names='dir appendonly appendfsync no-appendfsync-on-rewrite aof-load-truncated'
    names="$names appendfilename appenddirname"
    password=$(redis_setting requirepass "$configuration")
    config=$(redis_setting 'rename-command\s+"?config"?' "$configuration" CONFIG)
    {
        [ -z "$password" ] || printf 'AUTH %s\n' "$(redis_quote "$password")"
        grep -s . /root/.redis-login | tr -d '\r' | while read -r login password; do
            printf 'AUTH %s %s\n' "$login" "$(redis_quote "$password")"
        done
        config=$(redis_quote "$config")
        for name in $names; do printf '%s GET %s\n' "$config" "$name"; done
        echo 'INFO server'
    } | redis_client | sed -nE "s/^(config_file):(.*)\r/\1 \2/p
        /^($(echo "$names" | tr ' ' '|'))$/ { N; s/\n/ /p; }"
)

# redis_is NAME TEXT DEFAULT WANTED: succeeds if a setting has this value, in whatever case.
redis_is() {
    redis_setting "$1" "$2" "$3" | grep -qix "$4"
}

# redis_judge SETTINGS WHEN: reports those with which a takeover would lose writes, and then fails.
# The remedy is not an edit: Redis starts empty if it must read a log that it has not yet written.
redis_judge() {
    rewrite="and \`CONFIG REWRITE\` in ${client##*/}, and give both servers the same file."
    if ! redis_is appendonly "$1" no yes || ! redis_is appendfsync "$1" everysec always; then
        problem "$2$instance confirms writes before it stores them, so a takeover would lose" \
            "them. Run \`CONFIG SET appendonly yes appendfsync always\` $rewrite"
    elif ! redis_is aof-load-truncated "$1" yes yes; then
        problem "$2$instance refuses a log whose last write was cut short, as at a takeover." \
            "Run \`CONFIG SET aof-load-truncated yes\` $rewrite"
    else
        redis_is no-appendfsync-on-rewrite "$1" no no ||
            say unsynced "$instance does not sync its writes while it saves in the background." \
                "Run \`CONFIG SET no-appendfsync-on-rewrite no\` $rewrite"
        return 0
    fi
    return 1
}

# Reports the data and the durability of the running server. Fails after a problem.
redis_inspect_running() {
    facts=$(redis_facts)
    folder=$(value_of dir "$facts")
    if [ -z "$folder" ]; then
        problem "$instance does not answer CONFIG GET at $address. If requirepass in its file is" \
            'not enough for that, write a user and its password into one line of' \
            '/root/.redis-login on both servers. CONFIG may be renamed, but not removed.' \
            'A server that only speaks TLS needs a unixsocket.'
        return 1
    fi
    data "$folder" "$folder/$(value_of appenddirname "$facts")" | uniq
    redis_judge "$facts" ''
}

# Reports what is wrong with the running server, or else what would be after its next start.
redis_inspect() {
    if is_serving; then redis_inspect_running || return 0; fi
    file=$(value_of unreadable "$configuration")
    if [ -n "$file" ]; then
        problem "$instance cannot read its configuration $file. Restore that file."
        return
    fi
    redis_judge "$configuration" 'After its next start, '
    value_of loadmodule "$configuration" | sed -E 's/^"([^"]*)".*/\1/; t; s/\s.*//' | grep ^/ |
        while read -r file; do
            as_service test -e "$file" ||
                problem "$instance loads the module $file, which is not installed."
        done
    is_serving || return 0
    [ "$(readlink -m "$(redis_setting dir "$configuration" .)")" = "$folder" ] &&
        redis_keeps appendfilename appendonly.aof && redis_keeps appenddirname appendonlydir &&
        return
    problem "At its next start, $instance would not find its data in $folder." \
        'Correct dir, appenddirname and appendfilename in its configuration.'
}

# redis_keeps NAME DEFAULT: succeeds if the next start leaves a setting as it is.
redis_keeps() {
    [ "$(redis_setting "$1" "$facts" "$2")" = "$(redis_setting "$1" "$configuration" "$2")" ]
}

# redis_version USER PROGRAM: prints its major version.
redis_version() {
    run_as "$@" --version | sed -nE 's/.* v=([0-9]+).*/\1/p' | grep .
}
