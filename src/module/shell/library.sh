# The functions that ready-made modules share.
#
# A module must work wherever it is copied, so it never loads this file. Instead, the build writes
# bin/common.sh of each module from modules/NAME.sh in this folder, in which these lines have a meaning:
#   #: use FUNCTION...    is replaced by these functions, of this file or of presets/common.sh
#   #: preset NAME        is replaced by all functions of presets/NAME/functions.sh
#   #: set NAME TEXT      makes TEXT the value of @NAME@ in the functions that follow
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

# Prints the units in SERVICES, which blanks or commas separate.
listed_services() (
    IFS="$IFS,"
    for service in $SERVICES; do
        printf '%s\n' "$service"
    done
)

# is_optional UNIT: succeeds if a preset says that the application serves without it.
is_optional() {
    for script in "$SAFEUSERBIN"/presets/*/is_optional; do
        [ ! -x "$script" ] || ! "$script" "$1" || return 0
    done
    return 1
}

start_services() {
    for service in $(listed_services); do
        echo "starting $service"
        # systemd refuses to start a unit that has failed too often, until this is forgotten.
        # shellcheck disable=SC2046 # several units
        systemctl reset-failed "$service" $(workers "$service") 2>/dev/null
        if is_optional "$service"; then
            systemctl start --no-block "$service"
            continue
        fi
        order start "$service" || {
            # An administrator's stop is no failure. The monitor of the unit starts it later.
            [ $? != 2 ] || continue
            # A timer that was masked or removed must not keep its application from serving.
            [ "$service" = "${service%.timer}" ] || continue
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

# end_unresponsive UNIT: gives a database only 10 s to stop if its last health check got no answer.
# Its unit would wait for up to an hour, although the commits survive a kill.
end_unresponsive() {
    mark=$SAFEUSERVAR/unresponsive.${1%.service}
    [ -e "$mark" ] || return 0
    rm -f "$mark"
    timeout 10 systemctl stop "$1"
    [ $? = 124 ] || return 0
    echo "killing $1, which does not answer and has not ended within 10 s"
    systemctl kill --signal=KILL "$1"
}

# stop_in_shutdown UNIT: stops a unit that systemd would stop only after Holdfast, such as a socket,
# out of turn. Holdfast would otherwise wait for itself, even if the unit has already ended.
stop_in_shutdown() {
    # Out of turn, what the unit needs for its stop would no longer wait for it.
    if [ "$(property ActiveState "$1")" = deactivating ]; then
        order stop "$1"
    elif is_up "$1" && ! systemctl list-dependencies --after --plain --full holdfast.service |
        tr -d ' ' | grep -qxF "$(property Id "$1")"; then
        order stop "$1"
    else
        order stop --job-mode=ignore-dependencies "$1"
    fi
}

# end_services yes|no: the last one first; "yes" gives an application that hangs no more time.
end_services() {
    reversed=
    for service in $(listed_services); do
        reversed="$service $reversed"
    done
    stop='order stop'
    [ "$(systemctl is-system-running)" != stopping ] || stop=stop_in_shutdown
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
        # The stop of a service does not wait for its workers.
        for unit in "$service" $(workers "$service"); do
            end_unresponsive "$unit"
            until $stop "$unit" || [ $? != 2 ]; do :; done
        done
    done
}

# hook NAME: runs bin/NAME if the module has it.
hook() {
    [ ! -e "$SAFEUSERBIN/$1" ] || "$SAFEUSERBIN/$1"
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

# Prints the processes of @subject@: those of its programs that work in its folder, and those that start_prim
# noted, which work in a folder that is mounted no more when replication has failed. A pid file of the data
# does not tell: it is replicated, so it may be of the other server, and name any process of this one.
members() {
    for process in $(working | sort -u); do
        # While the memory of one that ends is taken back, it has no program any more, but its files are still open.
        program=$(readlink "/proc/$process/exe") ||
            { readlink "/proc/$process/cwd" >/dev/null && program=ending; }
        program=${program##*/}
        case ${program% (deleted)} in
            @programs@ | ending) echo "$process" ;;
        esac
    done
}

working() {
    find /proc/[0-9]*/cwd -maxdepth 0 -lname "$pattern" 2>/dev/null | cut -d/ -f3
    [ -r "$SAFEUSERVAR/noted" ] || return 0
    while read -r boot number ticks; do
        [ "$boot" = "$(cat /proc/sys/kernel/random/boot_id)" ] || continue
        # Where it has ended, what is left of its session still keeps its number from others.
        now=$(started "$number")
        [ -z "$now" ] || [ "$now" = "$ticks" ] || continue
        pgrep -s "$number"
        pgrep -P "$number"
    done <"$SAFEUSERVAR/noted"
}

# When a process was started; nothing where there is none.
started() {
    sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d' ' -f20
}

# note PID...: leaders of their sessions, by which all that they start is found.
note() {
    for number in "$@"; do
        echo "$(cat /proc/sys/kernel/random/boot_id) $number $(started "$number")"
    done >"$SAFEUSERVAR/noted"
}

# wait_end SECONDS: succeeds as soon as nothing of it runs any more, fails after that time.
wait_end() {
    left=$(($1 * 5))
    while [ -n "$(members)" ]; do
        [ "$left" -gt 0 ] || return 1
        left=$((left - 1))
        sleep 0.2
    done
}

# Ends all of it now; fails when something outlives that for 10 s.
kill_all() {
    tries=50
    while pids=$(members | tr '\n' ' ') && [ -n "$pids" ]; do
        [ "$tries" -gt 0 ] || return 1
        [ "$tries" -lt 50 ] || echo "is killed: $pids"
        tries=$((tries - 1))
        # shellcheck disable=SC2086 # several numbers
        kill -KILL $pids 2>/dev/null
        sleep 0.2
    done
}

# Succeeds if a new database may be created: in an empty folder, at the first start of the mirror. At any other time, the
# data is lost or not mounted, and an empty database would hide that.
may_begin() {
    if ! rest=$(LC_ALL=C find "$DIR/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.holdfast*' ! -name data.new \
        ! \( -name data -type d -empty \) -print -quit 2>&1); then
        case $rest in
        *'No such file or directory') rest= ;;
        *)
            echo "$DIR cannot be read ($rest). Check its disk and its mount." >&2
            return 1
            ;;
        esac
    fi
    if [ -n "$rest" ]; then
        echo "$DIR has no data of @application@ in data/, and is not empty: it contains $rest. Put the complete database into $DATA." >&2
        return 1
    fi
    [ "$HOLDFAST_ACTION" != failover ] || touch "$SAFEUSERVAR/had-data"
    if [ "$HOLDFAST_ACTION" = failover ] || [ -e "$SAFEUSERVAR/had-data" ]; then
        echo "If you want an empty database, stop the mirror and remove $SAFEUSERVAR/had-data."
        echo "$DIR is empty, although this mirror has run before. Mount or restore its data." >&2
        return 1
    fi
}

# make_folder PATH MODE: creates a folder if it is missing, and gives it to the user.
make_folder() (
    enter_folder "$1" create && chown "$user" . && chmod "$2" .
)

# Makes an empty data.new. A database gets its name only when it is complete, so a power cut cannot leave half of one.
begin_data() (
    enter_folder "$DIR" create && rm -rf data.new && make_folder data.new 700
)

finish_data() (
    enter_folder "$DIR" && mv -T data.new data && sync -f .
)

# hand_over_entries TEST...: gives the user the present folder and the files in it, as far as they pass these tests of find.
# The folder is root's meanwhile, so that no name can be exchanged between its test and its change. A file with a second
# name may be anybody's, unless it has the user's former number.
hand_over_entries() {
    owner=$(stat -c %u .) && mode=$(stat -c %a .) || return
    [ -z "$(find . -maxdepth 0 "$@")" ] || owner=$user:
    # Servers refuse a private key of their own that others can read.
    chown 0 . && chmod go-w . &&
        find . -maxdepth 1 -type f -links 1 -name '*.key' -uid 0 "$@" -exec chmod go= {} + &&
        find . -maxdepth 1 -type f,l,p,s "$@" \( -links 1 -o -uid "$former" ! -uid 0 \) -exec chown -h "$user:" {} +
    code=$?
    chmod "$mode" . && chown "$owner" . && return "$code"
}

# hand_over TEST...: does the same for the present folder and all below it, the deepest first.
hand_over() {
    LC_ALL=C find . -name '*[[:cntrl:]]*' -type d -prune -o "$@" \( -type d -print -o -printf '%h\n' \) |
        LC_ALL=C sort -ru | while IFS= read -r below; do
            (top=$PWD && enter_folder "$below" && [ "$PWD" = "$top${below#.}" ] && hand_over_entries "$@") || exit
        done
}

# own_data [FOLDER...]: gives the user everything in the data and in these folders. It may have another number on the other
# server, and single files may have been restored by root.
own_data() (
    enter_folder "$DATA" && former=$(stat -c %u .) && present=$(id -u "$user") || exit
    for tree in "$@" "$DATA"; do
        enter_folder "$tree" || exit
        stranger=$(find . ! -user "$user" ! -name 'holdfast-*' -print -quit) || exit
        [ -n "$stranger" ] || continue
        # The user may have named this folder, with a link.
        case $(stat -c %u .) in "$former" | "$present") ;; *) continue ;; esac
        printf '%s\n' "$tree${stranger#.} does not belong to $user: such files get a new owner, unless they have a second name"
        # What the user has beside the data comes first, because only the folder of the data tells its former number.
        if [ "$former" != 0 ] && [ "$former" != "$present" ]; then
            (enter_folder "$DIR" && hand_over -uid "$former" ! -path ./data ! -path './data/*') || exit
        fi
        hand_over ! -user "$user" || exit
    done
)

# Prints what listens on the port of the module, or on its socket.
listeners() {
    ss -Hltn "$@" "sport = :$PORT" 2>/dev/null
    [ -z "$socket" ] || ss -Hlx "$@" src "$socket" 2>/dev/null
}

# Prints the distribution's services of this database that listen there. Instances on other ports are not in the way.
rivals() {
    [ -n "$(listeners)" ] || return 0
    # A process chooses its own name, but that is too short to imitate all of this.
    for process in $(listeners -p | grep -oE '",pid=[0-9]+,fd=[0-9]+\)[,)]' | cut -d, -f2); do
        sed -nE "s,^[^/]*/system\.slice/([^/]*\.slice/)?(($services)(@[^/]*)?\.service)\$,\2,p" "/proc/${process#pid=}/cgroup"
    done 2>/dev/null | sort -u
}

# Stops these services, except at the first start of the mirror, when they may still have the real data and clients.
stop_rivals() {
    [ "$HOLDFAST_ACTION" = failover ] || [ -e "$SAFEUSERVAR/had-data" ] || return 0
    for unit in $(rivals); do
        echo "stopping $unit, which listens in the place of this module"
        timeout 10 systemctl stop "$unit" && continue
        echo "killing $unit, which has not ended within 10 s"
        systemctl kill --signal=KILL "$unit"
        timeout 10 systemctl stop "$unit" || return 1
    done
}

# For bin/prerequisites: reports the user of the database.
report_user() {
    if number=$(id -u "$user" 2>/dev/null); then
        echo "alike the number of the user $user: $number"
    else
        echo "missing The user $user does not exist."
        echo "run useradd --system --user-group $user"
    fi
}

# For bin/prerequisites: reports a DIR with which the monitor would never find the server's process.
report_directory() {
    grep -sq 'argregex=".*%DIR%' "$SAFEUSERCONF/userconfig.xml" || return 0
    printf '%s\n' "$DATA" | grep -qE -e "$DATA" 2>/dev/null ||
        echo 'missing DIR contains characters that are special in a regular expression.' \
            'Choose another directory, or write it with backslashes into argregex.'
}

# For bin/prerequisites: reports a link at which the next start would stop.
report_links() {
    for place in "$DATA" "$SOCKETS"; do
        [ ! -d "$place" ] || why=$(enter_folder "$place" 2>&1) || printf 'risk %s\n' "$why"
    done
}

# report_rivals SERVICE...: for bin/prerequisites, reports what has taken the port, or would take it after a reboot.
report_rivals() {
    for service in "$@"; do
        if systemctl is-active --quiet "$service" 2>/dev/null; then
            # Once the module is in service, an instance that runs on another port is not in its way.
            [ "$HOLDFAST_ACTION" != inspect ] || [ -n "$(rivals)" ] || break
        elif [ ! -d /run/systemd/system ] || [ "$(systemctl is-enabled "$service" 2>/dev/null)" != enabled ]; then
            continue
        fi
        echo "risk The distribution starts $service, but the module must do that."
        echo "run systemctl disable --now $service"
        break
    done
    # The module's own server may have hundreds of processes, which are not worth listing.
    case $HOLDFAST_STATE in PRIM | ALONE) return 0 ;; esac
    if [ -n "$(ss -Hltn "sport = :$PORT" 2>/dev/null)" ] && [ -z "$(members)" ]; then
        # A takeover stops the distribution's service, but no other program.
        if [ -n "$(rivals)" ]; then word=risk; else word=missing; fi
        echo "$word Another program listens on port $PORT."
        echo "run ss -ltnp \"sport = :$PORT\""
    fi
}

# become_here COMMAND...: replaces this shell with a command of the application's user, which gets the module's variables.
# It cannot gain other rights, as with sudo, unless the variable ALLOW_SETUID is yes.
become_here() {
    set -- --reuid="$user" --regid="$(id -g "$user")" --init-groups -- env HOME=/ "$@"
    [ "$ALLOW_SETUID" = yes ] || set -- --no-new-privs "$@"
    exec setpriv "$@"
}

# Like become_here, but in the root directory.
become() {
    cd / && become_here "$@"
}

# Runs a command as the user of the application, without any other right.
as_user() {
    (become "$@")
}

# Sets now to the seconds since the server was switched on, a clock that nobody sets.
seconds() {
    read -r now words </proc/uptime
    now=${now%.*}
}
