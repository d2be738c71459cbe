/** The applications that `holdfast protect` knows. */
import { basename } from 'node:path';
import { gateway } from './presets/gateway.ts';
import { mail } from './presets/mail.ts';
import { nfs } from './presets/nfs.ts';
import { podman } from './presets/podman.ts';
import type { Preset } from './presets/preset.ts';
import { samba } from './presets/samba.ts';
import { mariadb, mosquitto, postgresql, redis } from './presets/stores.ts';
import { apache, haproxy, nginx } from './presets/web.ts';

export const presets: readonly Preset[] = [
  apache,
  gateway,
  haproxy,
  mail,
  mariadb,
  mosquitto,
  nfs,
  nginx,
  podman,
  postgresql,
  redis,
  samba,
];

/** Returns the preset of a unit, given its name and the path of the program in its `ExecStart`. */
export function presetOf(unit: string, program = ''): Preset | undefined {
  const name = unit.replace(/@.*|\.service$/, '');
  // A container may be named after the application in it.
  return (
    presets.find((preset) => preset.program === basename(program)) ??
    presets.find((preset) => preset.units.includes(name))
  );
}
