# Shared by the scripts of this module: how to find its own MariaDB, and no other.
# shellcheck shell=sh

# Folder of the data; as a pattern for find.
DATA=$DIR/data
pattern=$(printf %s "$DATA" | sed 's/[][*?\\]/\\&/g')

#: set subject this module's server
#: set programs mariadbd | mysqld
#: use members working started note wait_end kill_all

#: set application MariaDB
#: use may_begin enter_folder make_folder begin_data finish_data hand_over_entries hand_over own_data report_links

# The names that distributions give the service of this database.
services='mariadb|mysql|mysqld'

#: use listeners rivals stop_rivals report_user report_directory report_rivals become_here become as_user

user=mysql
service_account=$user
socket=$SOCKETS/mysqld.sock

# The program of the server; fails when it is not installed.
programs() {
    # Enterprise Linux keeps it where no shell looks.
    server=$(PATH=$PATH:/usr/libexec && { command -v mariadbd || command -v mysqld; }) && return 0
    echo "MariaDB is not installed on this server (apt install mariadb-server)" >&2
    return 1
}

#: use seconds

#: use is_serving is_planning say problem data value_of rejected report_test data_lines

#: use account_words exec_as run_as user_or_nobody only_root_changes

#: use unit_property unit_folders look_as as_service

#: preset mariadb

logins=$SAFEUSERCONF/my.cnf

# with_options COMMAND...: runs it with the options of the server. They override my.cnf, so that no
# setting there can make a takeover lose commits.
with_options() {
    # The user cannot read the module's folder. It gets a nameless copy, without the logins of clients.
    [ -r "$SAFEUSERCONF/my.cnf" ] && copy=$(mktemp -p /run) || return
    mariadb_expand "$SAFEUSERCONF/my.cnf" |
        awk '/^\[/ { hidden = tolower($0) ~ /^\[(client(-mariadb)?|mysql|(mysql|mariadb-)(client|admin|dump))\]/ } !hidden || /^[[!]/' >"$copy" || return
    { rm "$copy" && chmod 444 /proc/self/fd/4 && with_copy "$@"; } 4<"$copy"
}

with_copy() {
    "$@" --defaults-file=/proc/self/fd/4 --user="$user" --datadir="$DATA" \
        --port="$PORT" --socket="$socket" --pid-file="$SOCKETS/mysqld.pid" \
        --innodb-flush-log-at-trx-commit=1 --innodb-doublewrite=1 --sync-binlog=1
}

# Succeeds if this module's server answers.
answers() {
    mariadb_answers
}
