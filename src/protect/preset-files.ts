/** Fills in the files that presets need on this server. */
import { fstatSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ClusterConfig } from '../config/model.ts';
import type { PlannedGuest, ProtectPlan } from '../contract/protect.ts';
import type { Preset, PresetFile } from '../presets/preset.ts';
import { packageBase, packageRoot } from '../system/version.ts';
import {
  makeFolders,
  putFile,
  readRegular,
  removeFile,
  unlessAbsent,
  withRegular,
} from '../system/safe-path.ts';
import { shell } from './commands.ts';
import { ownAddresses } from './ports.ts';
import type { FormerText } from './record.ts';

export function filesOf(
  presets: readonly Preset[],
  units: readonly string[],
  vips: readonly string[] = [],
  guest?: Pick<PlannedGuest, 'name' | 'folder'>,
): PresetFile[] {
  const settings = presets.flatMap((one) => one.unitSettings ?? []);
  const dropIns = units
    .filter((unit) => settings.length > 0 && unit.endsWith('.service'))
    .map((unit) => ({
      path: `/etc/systemd/system/${unit}.d/holdfast.conf`,
      text: `[Service]\n${settings.join('\n')}\n`,
    }));
  const withGuest = (text: string): string =>
    guest ? text.replaceAll('%GUEST%', guest.name).replaceAll('%FOLDER%', guest.folder) : text;
  // This is filled in here, because a server of an earlier version would not do it.
  return [...presets.flatMap((one) => one.files ?? []), ...dropIns].map((file) => ({
    ...file,
    path: withGuest(file.path),
    text: withGuest(file.text).replaceAll('%VIPS%', vips.join(' ')),
  }));
}

/** A file that exists keeps its owner and its mode, because it may contain passwords. */
export async function writePresetFile(path: string, text: string): Promise<void> {
  const fresh = { mode: text.startsWith('#!') ? 0o755 : 0o644 };
  const access = unlessAbsent(() => withRegular(path, (fd) => fstatSync(fd)), fresh);
  await putFile(path, text, access);
}

export async function writeFiles(files: readonly PresetFile[]): Promise<void> {
  for (const { path, text } of files) {
    makeFolders(dirname(path));
    await writePresetFile(path, text);
  }
}

export async function formerTexts(files: readonly PresetFile[]): Promise<FormerText[]> {
  const read = (path: string) => unlessAbsent(() => readRegular(path).toString(), null);
  return files.map(({ path }) => ({ path, former: read(path) }));
}

export async function restoreFiles(files: readonly FormerText[]): Promise<void> {
  for (const { path, former } of files) {
    if (former === null) removeFile(path);
    else await writePresetFile(path, former);
    if (path.startsWith('/etc/systemd/system/')) await rmdir(dirname(path)).catch(() => undefined);
  }
}

export async function filledIn(
  files: readonly {
    readonly path: string;
    readonly text: string;
    readonly unless?: string | undefined;
  }[],
  { servers, units, vips }: ProtectPlan,
  {
    cluster,
    node,
    lan,
  }: { readonly cluster: ClusterConfig; readonly node: string; readonly lan: string },
): Promise<PresetFile[]> {
  const addressOf = (server: string | undefined) => {
    const id = cluster.nodes.find(({ name }) => name === server)?.id;
    return cluster.lans.find(({ name }) => name === lan)?.nodes.find((one) => one.node === id);
  };
  const local = addressOf(node)?.laddr ?? '';
  const peer = addressOf(servers.find((name) => name !== node))?.addr ?? '';
  const device = ownAddresses().find(({ addr }) => addr === local)?.device ?? '';
  const filled: PresetFile[] = [];
  for (const { path, text, unless } of files) {
    if (unless !== undefined && (await shell(unless, units)).ok) continue;
    filled.push({
      path,
      text: text
        .replaceAll('%LOCAL%', local)
        .replaceAll('%VIP%', vips[0] ?? '')
        .replaceAll('%PEER%', peer)
        .replaceAll('%HOLDFAST%', packageBase === null ? packageRoot : `${packageBase}/current`)
        .replaceAll(
          '%NODE%',
          packageBase === null ? process.execPath : `${packageBase}/current/bin/node`,
        )
        .replaceAll('%DEVICE%', device),
    });
  }
  return filled;
}
