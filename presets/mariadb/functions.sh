# The checks of MariaDB and MySQL, which the preset and the ready-made module share. The caller
# sets server to the program, starter to the account that starts it, socket to its socket, and
# instance to its name. The file $logins may have a section [client].
# shellcheck shell=sh disable=SC2154

# mariadb_expand FILE [DEPTH]: prints an option file, and in place of each !include or !includedir
# the files that it names, if only root can change them.
mariadb_expand() (
    group=
    while read -r word rest || [ -n "$word" ]; do
        case $word in
            '['*) group="$word $rest" ;;
            '!include' | '!includedir')
                if [ "${2:-0}" -lt 8 ] && only_root_changes "$rest"; then
                    [ ! -f "$rest" ] || mariadb_expand "$rest" $((${2:-0} + 1))
                    for file in "$rest"/*.cnf; do
                        [ ! -f "$file" ] ||
                            say '!include' "$file" | mariadb_expand /proc/self/fd/0 $((${2:-0} + 1))
                    done
                    word=$group rest=
                fi
                ;;
        esac
        printf '%s\n' "$word${rest:+ $rest}"
    done <"$1"
)

# mariadb_client SECONDS PROGRAM OPTION...: logs in as /root/.my.cnf or $logins says, or as root.
# The server knows root by its socket, so the client stays root. An option can make it load a
# library, so it reads no file that another user can change.
mariadb_client() (
    limit=$1 program=$2
    shift 2
    first=${logins:-/etc/mysql/debian.cnf}
    [ -n "$logins" ] || only_root_changes "$first" || first=
    options=$(for file in "$first" /root/.my.cnf; do
        [ ! -r "$file" ] || mariadb_expand "$file"
    done | grep -av '^!')
    exec timeout "$limit" "$program" --defaults-file=/proc/self/fd/3 --host=localhost \
        --protocol=socket --socket="$socket" --connect-timeout=3 "$@" 3<<END
$options
END
)

# Succeeds if the server answers. A refused login is an answer too.
mariadb_answers() {
    admin=$(command -v mariadb-admin || echo mysqladmin)
    said=$(mariadb_client 4 "$admin" ping 2>&1)
    code=$?
    # An option file that this client rejects must not get the server restarted.
    case $code:$said in
        0:* | 124:* | *'connect to server at'*) printf '%s\n' "$said" && return "$code" ;;
    esac
    timeout 4 "$admin" --no-defaults --socket="$socket" --connect-timeout=3 ping
}

# The health check.
mariadb_ready() {
    said=$(mariadb_answers 2>&1)
    code=$?
    case $said in
        *'Too many connections'*)
            said='holdfast-alive: MariaDB has as many clients as max_connections allows' code=0
            ;;
    esac
    printf '%s\n' "$said"
    return "$code"
}

# mariadb_locate PID: sets socket to that of a running server. MySQL's mysqlx is another protocol.
mariadb_locate() {
    socket=$(sockets_of "$1" | grep ^/ | grep -vm 1 'mysqlx[^/]*$') || return
    # The unit may have a /tmp of its own.
    [ -S "$socket" ] || socket=/proc/$1/root$socket
}

# Prints the release series of the program.
mariadb_version() {
    run_as "$starter" "$server" --no-defaults --version |
        sed -nE 's/.* Ver ([0-9]+\.[0-9]+).*/\1/p' | grep .
}

# mariadb_judge SETTINGS: reports those with which a takeover would lose commits.
mariadb_judge() {
    remedy='in its configuration, and with SET GLOBAL or a restart.'
    case $(value_of innodb_flush_log_at_trx_commit "$1") in
        1 | 3) ;;
        2) say unsynced "$instance confirms commits before it syncs them." \
            "Set innodb_flush_log_at_trx_commit=1 $remedy" ;;
        *) problem "$instance confirms commits before it writes them, so a takeover would lose" \
            "them. Set innodb_flush_log_at_trx_commit=1 $remedy" ;;
    esac
    # With a binary log, InnoDB syncs only the preparation of a commit, and recovers from that log.
    case $(value_of log_bin "$1"):$(value_of sync_binlog "$1") in
        OFF:* | :* | *:1) ;;
        *) say unsynced "$instance confirms commits before it syncs its binary log." \
            "Set sync_binlog=1 $remedy" ;;
    esac
    case $(value_of innodb_doublewrite "$1") in
        OFF | FALSE | DETECT_ONLY) problem "$instance could not repair a half-written page after" \
            'a takeover. Set innodb_doublewrite=1 in its configuration, and restart it.' ;;
    esac
}

# mariadb_report_data SETTINGS: reports the directories that they name, relative to $folder.
mariadb_report_data() {
    {
        value_of '\(innodb_\(data_home\|log_group_home\|doublewrite\)_dir\|aria_log_dir_path\)' "$1"
        value_of '\(\(innodb_undo\|binlog\)_directory\|rocksdb_\(datadir\|wal_dir\)\)' "$1"
        value_of innodb_directories "$1" | tr ';' '\n'
        value_of '\(\(log_bin\|relay_log\)\(_basename\|_index\)\?\|innodb_data_file_path\)' "$1" |
            tr ';' '\n' | sed -n 's,/[^/]*$,,p'
    } | sort -u | while read -r path; do
        case $path in /*) data "$path" ;; *) data "$folder/$path" ;; esac
    done
}

# Reports the data, the durability and the plug-ins of the running server. Sets folder and facts.
mariadb_inspect_running() {
    # Without --local-infile=0, the server could ask the client for any file.
    facts=$(mariadb_client 6 "$(command -v mariadb || echo mysql)" --local-infile=0 \
        -BNr --skip-table -e "
        SHOW GLOBAL VARIABLES;
        SELECT DISTINCT 'plugin', plugin_library FROM information_schema.plugins
            WHERE plugin_library IS NOT NULL" 2>&1) && folder=$(value_of datadir "$facts")
    if [ -z "$folder" ]; then
        problem "$instance does not tell its settings. Let root log in at its socket $socket," \
            'or write a user and its password under [client] in /root/.my.cnf on both servers.' \
            "That user needs no privileges. $(printf '%s\n' "$facts" | grep -m 1 ^ERROR)"
        return
    fi
    folder=$(readlink -m "$folder")
    data "$folder"
    mariadb_report_data "$facts"
    # A database may be a link, and a table with DATA DIRECTORY leaves a link or its path here.
    as_service find "$folder" -maxdepth 2 -type l -exec readlink -e {} + \
        -o -type f -name '*.isl' -exec awk 1 {} + |
        sed -E 's,/[^/]*\.(ibd|M[AY][DI])$,,' | data_lines
    mariadb_judge "$facts"
    say 'needs the database plug-in:' "$(value_of plugin "$facts")"
}

# mariadb_help OPTION...: prints the settings that would result. It must not open the real data.
mariadb_help() {
    look_as "$starter" timeout 6 "$server" "$@" --datadir=/nonexistent --verbose --help 2>/dev/null
}

# mysql_validate OPTION...: MySQL's help accepts unknown options. Its test does not, but it lacks
# those of plug-ins, which the running server knows.
mysql_validate() {
    said=$(look_as "$starter" timeout 6 "$server" "$@" --validate-config 2>&1) && return
    name=$(printf '%s\n' "$said" | sed -nE "s/.*unknown \w+ '-*([a-z0-9_.-]+).*/\1/p" | tr - _)
    printf '%s\n' "$facts" | grep -q "^${name:-none}" ||
        rejected "$server ${files:+$files }--validate-config"
}

# Prints the plug-ins of the running server. Without one, it prints those after which an option in
# $given is named.
mariadb_plugins() {
    [ -z "$folder" ] || { value_of plugin "$facts" && return; }
    usual=$(mariadb_help --no-defaults)
    run_as "$starter" ls -- "$(value_of plugin-dir "$usual")" | grep '\.so$' | while read -r file; do
        prefix=$(echo "$file" | sed -E 's/^(ha|auth)_|\.so$//g; s/_/./g')
        if printf '%s\n' "$given" | grep -q "^--$prefix"; then echo "$file"; fi
    done
}

# mariadb_inspect_next OPTION...: reports what would go wrong at a start with these options, and
# sets next_port.
# shellcheck disable=SC2034 # for the caller
mariadb_inspect_next() {
    next_port=unknown
    files=$(printf '%s\n' "$@" | grep -E '^--(no-)?defaults')
    given=$(
        set -f
        IFS=$(printf '\n\t')
        # shellcheck disable=SC2086 # one option in each line
        run_as "$starter" "$server" $files --print-defaults | sed 's/ *$//; s/ --/\n--/g'
        printf '%s\n' "$@"
    )
    # The ready-made module passes a copy of its file, but messages name the original.
    [ "$files" != --defaults-file=/proc/self/fd/4 ] || files=--defaults-file=$logins
    next_folder=$(printf '%s\n' "$given" | sed -n 's/^--datadir=//p' | tail -n 1)
    # Without the data, the options of the plug-ins that INSTALL PLUGIN has added are unknown.
    if ! help=$(mariadb_help "$@"); then
        help=$(mariadb_help "$@" --plugin-load-add="$(mariadb_plugins | paste -sd ';')") ||
            report_test $? "$server ${files:+$files }--datadir=/nonexistent --verbose --help >/dev/null"
    fi
    next=$(printf '%s\n' "$help" | sed -E '1,/^-----/d; /\(No default value\)$/d
        :dash; s/^(\w*)-/\1_/; t dash')
    [ -n "$next" ] || return 0
    next_port=$(value_of port "$next")
    say 'has the database plug-in:' "$(run_as "$starter" ls -- "$(value_of plugin_dir "$next")")"
    mariadb_judge "$next"
    [ -n "$folder" ] || return 0
    [ -z "$(value_of validate_config "$next")" ] || mysql_validate "$@"
    mariadb_report_data "$next"
    [ "$(readlink -m "${next_folder:-$folder}")" = "$folder" ] ||
        problem "$instance works in $folder, but its next start would use $next_folder." \
            'Correct datadir in its configuration.'
    name=$(value_of hostname "$facts")
    name=${name%%.*}-bin
    if [ "$(value_of log_bin "$next")" = "$name" ] &&
        ! printf '%s\n' "$given" | grep -qE "^--log.(basename=|bin=$name)"; then
        problem "$instance names its binary log after this server, so the other one would not" \
            "find it. Set log_bin=$name in the configuration of both."
    fi
}
