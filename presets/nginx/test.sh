# test.sh FILE OPTION...: tests a configuration, with the unit's rights and read-only files.
# shellcheck shell=sh
files=$1
shift

# The test also binds the addresses, which a secondary may be unable to do.
said=$(nginx -t "$@" 2>&1 </dev/null) && exit
errors=$(printf '%s\n' "$said" | grep -F '[emerg]') || exit 1
if printf '%s\n' "$errors" | grep -qvF -e 'bind()' -e 'Read-only'; then exit 1; fi

# nginx gives up at the first file that is read-only, so its logs and folders are checked here.
cd "${files%/*}" || exit 0
paths=$(for _ in 1 2 3 4 5 6 7 8; do
    [ -n "$files" ] || break
    # shellcheck disable=SC2086 # several patterns
    directives=$(sed "s/#.*//; s/[\"']//g" -- $files </dev/null | tr '\r\n;{}' '  \n')
    files=$(printf '%s\n' "$directives" | awk '$1 == "include" { print $2 }' | sort -u)
    printf '%s\n' "$directives" |
        awk '$1 ~ /^(access|error)_log$|_(temp|cache)_path$/ && $2 ~ /^\/[^$]*$/ { print $2 }'
done | sed 's,/*$,,' | sort -u)
set -f
for path in $paths; do
    [ -d "${path%/*}/." ] || printf '%s\n' "$paths" | grep -qxF "${path%/*}" || exit 1
done
