# The functions that the scripts of this preset share.
# shellcheck shell=sh
# shellcheck source=presets/common.sh
. "$SAFEUSERBIN/presets/common.sh"

# Prints the configuration directory of each instance of Postfix that the module runs.
postfix_instances() {
    for unit in $(printf %s "$SERVICES" | tr ',;' '  '); do
        case $unit in
            postfix | postfix.service | postfix@*) ;;
            *) continue ;;
        esac
        # Debian 13 names the directory in the unit.
        unit_variable "$unit" MAIL_CONFIG | grep . && continue
        # In Debian 12, postfix.service consists of the instances, and postmulti starts them.
        listed=$(for worker in "$unit" $(unit_property ConsistsOf "$unit"); do
            postmulti -i "$(option_value "$worker" -i -)" -l || exit
        done) || return
        echo "$listed" | awk '!seen[$4]++ { print $4 }' | grep . || return
    done
}

# Prints the directories that have a mailbox for each account.
spools() {
    {
        echo /var/mail
        for instance in $(postfix_instances); do
            postconf -c "$instance" -xh mail_spool_directory
        done
    } | grep ^/ | while read -r spool; do (enter_folder "$spool" 2>/dev/null && pwd); done | sort -u
}
