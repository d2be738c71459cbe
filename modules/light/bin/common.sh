# Shared by the scripts of this module: how its application is started and ended.
# shellcheck shell=sh

# property NAMES UNIT...: what systemd knows about units.
property() {
    names=$1
    shift
    systemctl show --property="$names" --value "$@" 2>/dev/null
}

# is_up UNIT: succeeds for a unit that runs, or is being started.
is_up() {
    case $(property ActiveState "$1") in
        active | activating | reloading) ;;
        *) return 1 ;;
    esac
}

# The units that do the work of a service without a process of its own, such as Debian's postgresql.service.
workers() {
    case $(property Type "$1") in
        oneshot | '') property ConsistsOf "$1" ;;
    esac
}

# The units that systemd stops together with a service: those that need it, and those that need them in turn.
dependents() {
    found=
    next=$1
    while [ -n "$next" ]; do
        # shellcheck disable=SC2086 # several units
        needing=$(property RequiredBy,RequisiteOf,BoundBy,ConsistsOf $next)
        next=
        for unit in $needing; do
            case " $found " in
                *" $unit "*) ;;
                *) found="$found $unit" next="$next $unit" ;;
            esac
        done
    done
    echo "$found"
}

# went_with UNIT SERVICE: succeeds if systemd stopped a unit because the service that it is bound to had ended.
# systemd remembers this only of units that something else refers to, such as those that are enabled.
went_with() {
    case " $(property BoundBy "$2") " in
        *" $1 "*) ;;
        *) return 1 ;;
    esac
    ended=$(property ActiveExitTimestampMonotonic "$2")
    ! is_up "$2" && [ "$ended" -gt 0 ] && [ "$(property ActiveExitTimestampMonotonic "$1")" -ge "$ended" ]
}

# Notes which units stop together with a service. After a reboot, it is up to systemd which ones run.
note_dependents() {
    for unit in $(dependents "$1"); do
        if is_up "$unit" || went_with "$unit" "$1"; then
            echo "$(cat /proc/sys/kernel/random/boot_id) $unit" >>"$SAFEUSERVAR/dependents"
        fi
    done
}

# Starts the noted units again. Whether they succeed says nothing about the application.
start_dependents() {
    [ -e "$SAFEUSERVAR/dependents" ] || return 0
    while read -r boot unit; do
        if [ "$boot" = "$(cat /proc/sys/kernel/random/boot_id)" ] && ! is_up "$unit"; then
            echo "starting $unit, which had stopped with the application"
            systemctl start --no-block "$unit"
        fi
    done <"$SAFEUSERVAR/dependents"
    rm -f "$SAFEUSERVAR/dependents"
}

# order start|stop UNIT: waits until systemd has carried out the order. Returns 2 if the opposite order has cancelled it.
order() {
    said=$(LC_ALL=C systemctl "$@" 2>&1)
    code=$?
    [ -z "$said" ] || echo "$said" >&2
    case $code:$said in
        0:*) ;;
        *' canceled.'*) return 2 ;;
        *) return 1 ;;
    esac
}

start_services() {
    for service in $SERVICES; do
        echo "starting $service"
        # systemd refuses to start a unit that has failed too often, until this is forgotten.
        # shellcheck disable=SC2046 # several units
        systemctl reset-failed "$service" $(workers "$service") 2>/dev/null
        order start "$service" || {
            # An administrator's stop is no failure. The monitor of the unit starts it later.
            [ $? != 2 ] || continue
            # systemctl names only the commands that would show the cause.
            journalctl --unit="$service" --boot --lines=5 --output=cat --no-pager 2>/dev/null
            return 1
        }
        if systemctl is-failed --quiet "$service"; then
            echo "$service did not start" >&2
            return 1
        fi
        # One of several databases may have been broken for long. The checks tell whether it matters.
        working=
        failed=
        for unit in $(workers "$service"); do
            if is_up "$unit"; then
                working=$unit
            elif systemctl is-failed --quiet "$unit"; then
                failed=$unit
                echo "$unit did not start" >&2
            fi
        done
        [ -z "$failed" ] || [ -n "$working" ] || return 1
    done
    start_dependents
}

# end_services yes|no: the last one first; "yes" gives an application that hangs no more time.
end_services() {
    reversed=
    for service in $SERVICES; do
        reversed="$service $reversed"
    done
    for service in $reversed; do
        echo "stopping $service"
        note_dependents "$service"
        if [ "$1" = yes ]; then
            # The order to stop comes first, so that systemd does not start it again.
            systemctl stop --no-block "$service"
            for unit in "$service" $(property ConsistsOf "$service"); do
                systemctl kill --signal=KILL "$unit" 2>/dev/null
            done
        fi
        # An administrator's start must not cut the wait short, because the service would then be killed.
        until order stop "$service" || [ $? != 2 ]; do :; done
    done
}

# In which run of this server, and when, a process began; nothing where none runs. A number alone is another program's
# after a reboot.
began() {
    read -r words 2>/dev/null <"/proc/$1/stat" || return 0
    # shellcheck disable=SC2086 # several words; what is before them is its name, which may have blanks
    set -- ${words##*) }
    [ "$1" = Z ] || echo "$(cat /proc/sys/kernel/random/boot_id) ${20}"
}

# end_app yes|no: the application that start noted; returns when it has ended.
end_app() {
    read -r pid 2>/dev/null <"$SAFEUSERVAR/app.pid" || return 0
    read -r noted 2>/dev/null <"$SAFEUSERVAR/app.began" || return 0
    [ "$(began "$pid")" = "$noted" ] || return 0
    if [ "$1" = yes ]; then kill -KILL "$pid"; else kill -TERM "$pid"; fi
    while [ "$(began "$pid")" = "$noted" ]; do
        sleep 0.2
    done
}
