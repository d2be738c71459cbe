/** The preset for a unit that runs a container with Podman. */
import type { Preset } from './preset.ts';

/** Prints the running containers whose monitor belongs to one of the units. */
const running = `podman ps -q | while read -r id; do for unit in $SERVICES; do grep -qF "/\${unit%.service}.service" "/proc/$(podman inspect -f '{{.State.ConmonPid}}' "$id")/cgroup" && echo "$id"; done; done`;

/** Prints the containers that the units have made since they were protected. */
const labelled = `for unit in $SERVICES; do podman ps -aq --filter "label=PODMAN_SYSTEMD_UNIT=\${unit%.service}.service"; done`;

/** A container outlives a unit that is killed, and after a power cut, its name is still taken. */
const removeLeftovers = `${labelled} | xargs -r podman rm --force --ignore --time 0`;

/** Prints the arguments of `podman run`, with one line for each unit. */
const commands = `systemctl show --value -p ExecStart $SERVICES | sed -n 's/ ; ignore_errors=.*//; s/.*podman run / /p'`;

export const podman: Preset = {
  name: 'podman',
  units: [],
  program: 'podman',
  mode: 'mirror',
  directories: [
    {
      // An anonymous volume ends with its container.
      printedBy: `${running} | xargs -r podman inspect -f '{{range .Mounts}}{{if .RW}}{{println .Source}}{{end}}{{end}}' | grep -vE '^/(dev|proc|run|sys|tmp)?(/|$)|/[0-9a-f]{64}/_data$'`,
    },
  ],
  ignore: ['/var/lib/containers'],
  processes: `${running} | xargs -r podman inspect -f '{{.State.Pid}}' | while read -r pid; do grep -slxF "$(grep ^0:: "/proc/$pid/cgroup")" /proc/[0-9]*/cgroup; done | cut -d / -f 3`,
  unitSettings: ['Environment=PODMAN_SYSTEMD_UNIT=%n'],
  hooks: { beforeStart: removeLeftovers, afterStop: removeLeftovers },
  prerequisites: [
    {
      check: `! ${commands} | grep -e ' --name[ =]' | grep -qv -e ' --replace' || systemctl show -p ExecStartPre $SERVICES | grep -q ' rm '`,
      problem:
        'The unit cannot start again if its container is left behind, because the name is then taken.',
      remedy: 'Add --replace to `podman run` on both servers, and run `systemctl daemon-reload`.',
    },
    {
      // An image that a variable names cannot be checked.
      check: `set -f; ${commands} | grep -vF '$' | while read -r words; do for word in $words; do case $word in -* | /* | *=*) ;; *) podman image exists "$word" && continue 2 ;; esac; done; exit 1; done`,
      problem: 'The image of the container is missing.',
      remedy: 'Fetch it there with `podman pull` or `podman load`.',
    },
  ],
  notes: [
    'Only volumes are replicated. Keep the same image on both servers, so that a takeover need not pull it.',
  ],
};
