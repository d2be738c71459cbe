# Reads what `doveconf -n` and `doveadm user -u` of Dovecot 2.3 or 2.4 print, and prints the paths
# at which mail is stored. They may contain variables.

function note(name, value,    parts, count, at) {
    # The user database has names such as namespace/public/location and home:default.
    sub(/.*\//, "", name)
    sub(/:default$/, "", name)
    sub(/^userdb_/, "", name)
    if (value == "") return
    if (name ~ /^(mail_)?home$/) {
        homes[value] = name
    } else if (name ~ /^(mail|(mail_)?location|mail_attachment_dir|mail_([a-z_]+_)?path)$/) {
        if (name ~ /^mail(_location|_path)?$/ && $0 !~ /^ /) has_default = 1
        if (name ~ /^mail(_location|_path)?$/ && user != "") has_own[user] = 1
        if (value ~ /~|%h|%[{](owner_)?home/) uses_homes = 1
        # For example, mbox:/srv/mail/%u:INBOX=/var/mail/%u
        count = split(value, parts, /[:=]/)
        for (at = 1; at <= count; at++) if (parts[at] ~ /^\//) print parts[at]
    }
}

/^userdb: / { user = $2; users[user] = 1; next }

$1 ~ /^(args|default_fields|override_fields)$/ {
    for (word = 3; word <= NF; word++)
        if (match($word, /=/)) note(substr($word, 1, RSTART - 1), substr($word, RSTART + 1))
    next
}

match($0, / = | *: /) {
    setting = substr($0, 1, RSTART - 1)
    sub(/^ */, "", setting)
    note(setting, substr($0, RSTART + RLENGTH))
}

END {
    # Without a location, Dovecot searches the home directory.
    if (!has_default && user == "") uses_homes = 1
    if (!has_default) for (user in users) if (!(user in has_own)) uses_homes = 1
    # A home that exists only for Dovecot also holds the user's filters.
    for (home in homes)
        if (uses_homes || (homes[home] == "mail_home" && home !~ /^\/home\/%/)) print home
}
