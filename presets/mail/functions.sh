# The functions that the scripts of this preset share.
# shellcheck shell=sh
# shellcheck source=presets/common.sh
. "$SAFEUSERBIN/presets/common.sh"

# Prints the configuration directory of each instance of Postfix that the module runs.
postfix_instances() {
    units=" $(printf %s "$SERVICES" | tr ',;' '  ' | sed 's/\.service//g') "
    case $units in
        *' postfix '*) units="$units postfix@- $(unit_property ConsistsOf postfix.service) " ;;
        *' postfix@'*) ;;
        *) return 0 ;;
    esac
    postmulti -l | while read -r name _ _ directory; do
        case $units in
            *" postfix@$name "* | *" postfix@$name.service "*) echo "$directory" ;;
        esac
    done | grep .
}

# Prints the directories that have a mailbox for each account.
spools() {
    {
        echo /var/mail
        for instance in $(postfix_instances); do
            postconf -c "$instance" -xh mail_spool_directory
        done
    } | xargs -rd '\n' readlink -e | sort -u
}
