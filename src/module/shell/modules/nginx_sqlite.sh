# Shared by the scripts of this module: how to find its own nginx and application, and no others.
# shellcheck shell=sh

# Folder of the data; as a pattern for find.
DATA=$DIR/data
pattern=$(printf %s "$DATA" | sed 's/[][*?\\]/\\&/g')

#: set subject this module
#: set programs nginx | python3*
#: use members working started note wait_end kill_all

#: set application the notes
#: use may_begin enter_folder make_folder hand_over_entries hand_over own_data report_links become_here become as_user

conf=$SAFEUSERVAR/nginx.conf

# The unprivileged user that serves: the distribution's own where there is one.
for user in www-data nginx nobody; do
    id -u "$user" >/dev/null 2>&1 && break
done

# Prints those of them that are of one program.
only() {
    for process in $(members); do
        case $(readlink "/proc/$process/exe") in
            */"$1") echo "$process" ;;
        esac
    done
}

# Does the application answer, through nginx?
answers() {
    curl -fsS --max-time 3 -o /dev/null "http://127.0.0.1:$PORT/holdfast-ready"
}

# Succeeds if the database exists. An application that ignores the path that it is given may have any files.
has_data() {
    [ ! -s "$DATA/notes.db" ] || return 0
    ! grep -qF 'argv[1]' "$SAFEUSERBIN/notes.py" && [ -n "$(enter_folder "$DATA" 2>/dev/null && ls -A)" ]
}
