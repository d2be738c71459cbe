#!/bin/sh
# `sh tools/lib/apt-install.sh PACKAGE…` installs packages, and leaves their services stopped and disabled. Debian would
# start them, and they would listen on the network, although the demo and the tests need only their programs.
set -eu
export DEBIAN_FRONTEND=noninteractive LC_COLLATE=C
root=${DPKG_ROOT:-}
policy=$root/usr/sbin/policy-rc.d
former=$policy.before-holdfast

say() { echo "holdfast: $*" || true; }
quietly() { "$@" </dev/null >"$work/output" 2>&1 9<&- || { cat "$work/output" >&2; return 1; }; }
systemd_runs() { [ -d "$root/run/systemd/system" ]; }

# Lists the links that enable or mask something. This works without systemd, too.
links() {
  find "$root/etc/systemd/system" "$root/etc/systemd/user" -type l ! -xtype l 2>/dev/null || true
  find "$root"/etc/rc?.d -type l -name 'S*' 2>/dev/null || true
}
known() { ls "$root/lib/systemd/system" "$root/usr/lib/systemd/system" 2>/dev/null || true; }
running() {
  systemd_runs || return 0
  systemctl list-units --plain --no-legend --type=service,socket,timer,path --state=active,activating | cut -d' ' -f1
}

# Prints what one of the lists above has gained during the installation.
added() { "$1" | sort | comm -13 "$work/$1" -; }

# Packages ask policy-rc.d before they start or stop a service. This one refuses only the children of this script, so it
# does no harm if a power failure leaves it behind.
set_policy() {
  restore_policy
  if [ -e "$policy" ] || [ -L "$policy" ]; then mv "$policy" "$former"; fi
  cat >"$policy" <<POLICY
#!/bin/sh
[ -z "\$HOLDFAST_INSTALLING" ] || exit 101
[ ! -x "$former" ] || exec "$former" "\$@"
case "\$*" in *'('*) exit 101 ;; esac # The action is in parentheses if the service is disabled.
POLICY
  chmod 755 "$policy"
}

restore_policy() {
  if grep -qs HOLDFAST_INSTALLING "$policy"; then rm "$policy"; fi
  if [ -e "$former" ] || [ -L "$former" ]; then mv "$former" "$policy"; fi
}

restore_services() {
  added links >"$work/enabled"
  while read -r link; do
    case $link in
      "$root"/etc/rc?.d/*) mv "$link" "${link%/*}/K${link##*/S}" ;;
      *) rm "$link" ;;
    esac
  done <"$work/enabled"
  if systemd_runs; then systemctl daemon-reload; fi
  # A package may start its service without asking.
  added known >"$work/new"
  added running | comm -12 "$work/new" - | xargs -r -d '\n' systemctl stop
  names=$(sed -n 's|.*/system/.*\.wants/||p' "$work/enabled" | sort -u | paste -sd' ')
  [ -z "$names" ] || say "left disabled: $names; if you want one, run: systemctl enable --now NAME"
}

# Says which packages apt plans to treat in one way.
announce() {
  names=$(sed -n "s/^$1 \([^ ]*\).*/\1/p" "$work/output" | sort | paste -sd' ')
  [ -z "$names" ] || say "$2: $names"
}

# Two installations take turns, because they share the policy.
exec 9<"${policy%/*}"
flock 9
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
trap 'exit 130' HUP INT QUIT TERM
trap : PIPE

set -- apt-get install -y -qq --no-install-recommends "$@"
quietly apt-get update -qq
quietly "$@" --simulate
announce Inst 'with dependencies, this installs or updates'
announce Remv 'because of conflicts, it removes'
quietly "$@" --download-only

for list in links known running; do "$list" | sort >"$work/$list"; done
trap 'trap "" HUP INT QUIT TERM; set +e; restore_services; restore_policy; rm -r "$work"' EXIT
set_policy
# Signals do not reach apt in its own session, and the shell handles them afterwards. If dpkg were interrupted, its next
# run would finish these packages, and start their services.
say 'installing; Ctrl-C takes effect when dpkg has finished'
quietly env HOLDFAST_INSTALLING=1 setsid --wait "$@"
