/** The preset for a unit that runs a container with Podman. */
import type { Preset } from './preset.ts';

/** Prints the running containers whose monitor belongs to one of the units. */
const running = `podman ps -q | while read -r id; do for unit in $SERVICES; do grep -qF "/\${unit%.service}.service" "/proc/$(podman inspect -f '{{.State.ConmonPid}}' "$id")/cgroup" && echo "$id"; done; done`;

/** Prints the containers that the units have made since they were protected. */
const labelled = `for unit in $SERVICES; do podman ps -aq --filter "label=PODMAN_SYSTEMD_UNIT=\${unit%.service}.service"; done`;

/** A container outlives a unit that is killed, and after a power cut, its name is still taken. */
const removeLeftovers = `${labelled} | xargs -r podman rm --force --ignore --time 0`;

export const podman: Preset = {
  name: 'podman',
  units: [],
  program: 'podman',
  mode: 'mirror',
  directories: [
    {
      printedBy: `${running} | xargs -r podman inspect -f '{{range .Mounts}}{{if .RW}}{{println .Source}}{{end}}{{end}}' | grep -vE '^/(dev|proc|run|sys|tmp)?(/|$)'`,
    },
  ],
  ignore: ['/var/lib/containers'],
  processes: `${running} | xargs -r -I ID podman top ID hpid | grep -o '^[0-9]*'`,
  unitSettings: ['Environment=PODMAN_SYSTEMD_UNIT=%n'],
  hooks: { beforeStart: removeLeftovers, afterStop: removeLeftovers },
  notes: [
    'Only volumes are replicated. Keep the same image on both servers, so that a takeover need not pull it.',
  ],
};
