# The checks of PostgreSQL, which the preset and the ready-made module share. The caller sets bin
# to the folder of the programs, user to the account of the server, and instance to its name.
# shellcheck shell=sh disable=SC2154

# pg_answers HOST PORT: succeeds if PostgreSQL accepts connections. It would log an error for each
# request of a user that it does not know, such as root.
pg_answers() {
    run_as "$user" "$bin/pg_isready" -h "$1" -p "$2" -U "${user%%:*}" -d postgres -t 3
}

# pg_ready HOST PORT: the health check.
pg_ready() {
    said=$(pg_answers "$@")
    code=$?
    # When one of its processes dies, PostgreSQL recovers by itself. A restart would delay that.
    [ "$code" != 1 ] || said='holdfast-alive: PostgreSQL is starting, recovering or shutting down'
    printf '%s\n' "$said"
    return "$code"
}

# pg_locate PID: sets bin, user, folder, host and port to those of a running server.
pg_locate() {
    use_process "$1"
    # PostgreSQL refuses to run as root.
    [ "$service_account" != root ] || service_account=nobody
    user=$service_account
    bin=$(readlink "/proc/$1/exe") || return
    bin=${bin%/*}
    folder=$(readlink "/proc/$1/cwd")
    { read -r _ && read -r _ && read -r _ && read -r port && read -r host; } <<END || return
$(cd -P "/proc/$1/cwd" && exec_as "$user" dd if=postmaster.pid iflag=nonblock count=16 status=none)
END
    [ -S "$host/.s.PGSQL.$port" ] || host=localhost
}

# Prints the major version of the programs.
pg_version() {
    run_as "$user" "$bin/postgres" --version | sed -nE 's/^[^)]*\) ([0-9]+).*/\1/p' | grep .
}

# pg_ask DATABASE: runs the queries on standard input at $host and $port. The fixed search path
# keeps the owner of a database from having a superuser run functions of their own.
pg_ask() {
    run_as "$user" env PGAPPNAME=holdfast PGCONNECT_TIMEOUT=5 \
        PGOPTIONS='-c search_path=pg_catalog -c log_statement=none -c statement_timeout=0' \
        timeout 12 "$bin/psql" -XAtqw -F ' ' -v ON_ERROR_STOP=1 -v VERBOSITY=terse \
        -h "$host" -p "$port" -d "$1"
}

# Prints the settings of the running server, and what all its databases use, as NAME VALUE.
pg_facts() (
    set -f
    # The name of a database may contain any character, so it is encoded for a URI.
    query="
        SELECT name, setting FROM pg_settings
            WHERE name IN ('fsync', 'full_page_writes', 'synchronous_commit');
        WITH overrides (name, setting, owner) AS (
            SELECT split_part(pair, '=', 1), split_part(pair, '=', 2), concat_ws(' in ',
                (SELECT 'the role ' || rolname FROM pg_roles WHERE oid = setrole),
                (SELECT 'the database ' || datname FROM pg_database WHERE oid = setdatabase))
            FROM pg_db_role_setting, unnest(setconfig) pair
        ), everything AS (
            SELECT name, setting FROM pg_settings UNION SELECT name, setting FROM overrides UNION
            (SELECT DISTINCT ON (name) name, setting FROM pg_file_settings
                ORDER BY name, seqno DESC)
        )
        SELECT 'locale', setting FROM everything WHERE name ~ '^lc_' UNION
        SELECT 'library', btrim(unnest(string_to_array(setting, ',')), ' \"') FROM everything
            WHERE name ~ '^((shared|session)_preload_libraries|archive_library)$' UNION
        SELECT 'override', regexp_replace(owner, '\s', ' ', 'g') FROM overrides
            WHERE name = 'synchronous_commit' AND setting ~* '^(off|false|no|0)$';
        SELECT 'library', plugin FROM pg_replication_slots;
        SELECT 'locale', unnest(ARRAY[datcollate, datctype]) FROM pg_database;
        SELECT 'database', regexp_replace(encode(namesend(datname), 'hex'), '..', '%\&', 'g')
            FROM pg_database WHERE datallowconn AND datconnlimit <> -2;"
    for first in postgres template1 ''; do
        [ -n "$first" ] || { printf '%s\n' "$facts" && exit 1; }
        facts=$(printf '%s\n' "$query" | pg_ask "$first" 2>&1) && break
    done
    used=$(for database in $(value_of database "$facts"); do
        printf '%s\n' "\\connect -reuse-previous=on postgresql:///$database" "
            SELECT 'extension', extname FROM pg_extension;
            SELECT DISTINCT 'library', probin FROM pg_proc WHERE oid >= 16384 AND probin <> '';
            SELECT 'locale', unnest(ARRAY[collcollate, collctype]) FROM pg_collation
                WHERE collprovider = 'c' AND oid IN
                    (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass);"
    done | pg_ask "$first" 2>&1) || { printf '%s\n' "$used" | tail -n 2 && exit 1; }
    printf '%s\n' "$facts" "$used" | sort -u
)

# Spells the locales on standard input as `locale -a` does: de_DE.UTF-8 becomes de_DE.utf8.
pg_locale_names() {
    sed -E '/^(C|POSIX|)$/d; s/\.[^@]*/\L&/; :dash; s/(\.[^@]*)[-_]/\1/; t dash' | sort -u
}

# Prints the folder of PostgreSQL's libraries.
pg_library_folder() {
    for place in lib lib/postgresql lib64/pgsql lib64; do
        [ ! -e "${bin%/*}/$place/plpgsql.so" ] || { say "${bin%/*}/$place" && return; }
    done
}

# Reports what this server offers to any version of PostgreSQL.
pg_report_system() {
    say 'alike the C library:' "$(getconf GNU_LIBC_VERSION)"
    say 'has the locale:' "$(locale -a | pg_locale_names)"
}

# pg_report_installed VERSION: reports its libraries and extensions.
pg_report_installed() {
    say "has the PostgreSQL $1 library:" \
        "$(run_as "$user" find "$(pg_library_folder)" -name '*.so' -printf '%P\n' |
            sed 's/\.so$//')"
    say "has the PostgreSQL $1 extension:" "$(
        for place in "/usr/share/postgresql/$1" "${bin%/*}/share" \
            "${bin%/*}/share/postgresql" "${bin%/*}/share/pgsql"; do
            [ ! -d "$place/extension" ] ||
                run_as "$user" find "$place/extension" -name '*.control' -printf '%f\n'
        done | sed 's/\.control$//'
    )"
}

# pg_judge SETTINGS WHEN: reports those with which a takeover would lose commits.
pg_judge() {
    for name in fsync full_page_writes synchronous_commit; do
        [ "$(value_of "$name" "$1")" = off ] || continue
        problem "$instance has $name=off $2, so a takeover could lose commits." \
            "Run \`ALTER SYSTEM SET $name = on\` and \`SELECT pg_reload_conf()\`."
    done
}

# pg_inspect_running PID VERSION: reports the data, the durability and the needs of a server.
pg_inspect_running() {
    facts=
    if pg_locate "$1"; then
        data "$folder" "$folder/pg_wal"
        as_service ls "$folder/pg_tblspc/" | while read -r space; do data "$folder/pg_tblspc/$space"; done
    fi
    if ! facts=$(pg_facts) || [ -z "$(value_of fsync "$facts")" ]; then
        problem "$instance does not tell its settings. Unless it hangs, let the account ${user%%:*}" \
            'log in to all databases as a superuser,' \
            "with \`local all ${user%%:*} peer\` at the top of pg_hba.conf," \
            "or with a password in ~${user%%:*}/.pgpass. ${facts:-There was no answer in time.}"
        return
    fi
    pg_judge "$facts" now
    value_of override "$facts" | while read -r owner; do
        say risk "$instance has synchronous_commit=off for ${owner:-all roles}, so a takeover" \
            'could lose those commits. Reset that setting.'
    done
    say 'needs the locale:' "$(value_of locale "$facts" | pg_locale_names)"
    say "needs the PostgreSQL $2 extension:" "$(value_of extension "$facts")"
    libraries=$(pg_library_folder)
    value_of library "$facts" | while read -r library; do
        library=${library#\$libdir/}
        library=${library#"$libraries"/}
        if [ -e "$libraries/${library%.so}.so" ]; then
            say "needs the PostgreSQL $2 library: ${library%.so}"
        elif [ -n "$library" ]; then
            say risk "$instance uses the library $library, which is not in $libraries." \
                'Install it there, or make sure that both servers have it and accept this risk.'
        fi
    done
}

# pg_setting NAME OPTION...: prints what a server with these options would read from its files.
pg_setting() {
    run_as "$user" "$bin/postgres" -C "$@"
}

# pg_inspect_next OPTION...: reports what would go wrong at a start with these options, and sets
# next_port. A running server ignores errors in its files, but the next one does not start.
pg_inspect_next() {
    # shellcheck disable=SC2034 # for the caller
    if ! next_port=$(pg_setting port "$@" 2>/dev/null); then
        next_port=unknown
        name=$(pg_setting port "$@" 2>&1 | sed -nE 's/.*"lc_\w+": "(.*)"$/\1/p' | head -n 1)
        [ -z "$name" ] || problem "$instance uses the locale $name, which is not installed." \
            "Generate it, on Debian with \`dpkg-reconfigure locales\`."
        [ -n "$name" ] || rejected "$bin/postgres -C port $1 $2"
        return
    fi
    next_folder=$(readlink -m "$(pg_setting data_directory "$@")")
    if [ "$(pg_setting ssl "$@")" = on ]; then
        for name in ssl_cert_file ssl_key_file; do
            file=$(pg_setting "$name" "$@")
            case $file in "$next_folder"/* | [!/]*) continue ;; esac
            [ -e "$file" ] || problem 'The certificate or the key that postgresql.conf names is' \
                "missing. Copy $file from the other server."
        done | uniq
    fi
    if is_serving; then
        [ "${folder:-$next_folder}" = "$next_folder" ] ||
            problem "$instance works in $folder, but its next start would use $next_folder." \
                'Correct data_directory.'
        for name in fsync full_page_writes synchronous_commit; do
            [ "$(value_of "$name" "$facts")" = off ] ||
                pg_judge "$name $(pg_setting "$name" "$@")" 'at its next start'
        done
    elif ! is_planning; then
        pg_inspect_copy "$@"
    fi
}

# pg_inspect_copy OPTION...: reports what the data in $next_folder lacks on this server.
pg_inspect_copy() {
    run_as "$user" find "$next_folder/pg_wal" "$next_folder/pg_tblspc/" -maxdepth 1 -xtype l \
        -printf '%l\n' 2>/dev/null | while read -r target; do
        say missing "$instance keeps data in $target, which does not exist."
    done
    [ "$(pg_setting dynamic_library_path "$@")" = "\$libdir" ] || return 0
    for library in $(pg_setting shared_preload_libraries "$@" | tr ',"*?[' ' '); do
        file=${library#\$libdir/}
        case $file in /*) ;; *) file=$(pg_library_folder)/$file ;; esac
        [ -e "$file" ] || [ -e "$file.so" ] ||
            say missing "$instance loads the library $library, which is not installed."
    done
}
