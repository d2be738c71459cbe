# Shared by the scripts of this module: how to find its own MariaDB, and no other.
# shellcheck shell=sh

# Folder of the data; as a pattern for find.
DATA=$DIR/data
pattern=$(printf %s "$DATA" | sed 's/[][*?\\]/\\&/g')

#: set subject this module's server
#: set programs mariadbd | mysqld
#: use members working started note wait_end kill_all

#: set application MariaDB
#: use may_begin own_data

# The names that distributions give the service of this database.
services='mariadb|mysql|mysqld'

#: use listeners rivals stop_rivals report_user report_rivals as_user

user=mysql
socket=$SOCKETS/mysqld.sock

# The program of the server; fails when it is not installed.
programs() {
    # Enterprise Linux keeps it where no shell looks.
    server=$(PATH=$PATH:/usr/libexec && { command -v mariadbd || command -v mysqld; }) && return 0
    echo "MariaDB is not installed on this server (apt install mariadb-server)" >&2
    return 1
}

#: use seconds

# Does it answer? Its refusal to let somebody in is an answer, too.
answers() {
    timeout 4 mariadb-admin --no-defaults --socket="$socket" --connect-timeout=3 ping
}
