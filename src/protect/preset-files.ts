/** Fills in the files that presets need on this server. */
import type { Stats } from 'node:fs';
import { chmod, chown, mkdir, readFile, rm, rmdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ClusterConfig } from '../config/model.ts';
import type { ProtectPlan } from '../contract/protect.ts';
import type { Preset, PresetFile } from '../presets/preset.ts';
import { ifMissing, replaceFile } from '../system/durable.ts';
import { packageBase, packageRoot } from '../system/version.ts';
import { shell } from './commands.ts';
import { ownAddresses } from './ports.ts';
import type { FormerText } from './record.ts';

export function filesOf(
  presets: readonly Preset[],
  units: readonly string[],
  vips: readonly string[] = [],
): PresetFile[] {
  const settings = presets.flatMap((one) => one.unitSettings ?? []);
  const dropIns = units
    .filter((unit) => settings.length > 0 && unit.endsWith('.service'))
    .map((unit) => ({
      path: `/etc/systemd/system/${unit}.d/holdfast.conf`,
      text: `[Service]\n${settings.join('\n')}\n`,
    }));
  // This is filled in here, because a server of an earlier version would not do it.
  return [...presets.flatMap((one) => one.files ?? []), ...dropIns].map((file) => ({
    ...file,
    text: file.text.replaceAll('%VIPS%', vips.join(' ')),
  }));
}

/** A file that exists keeps its owner and its mode, because it may contain passwords. */
export async function writePresetFile(path: string, text: string): Promise<void> {
  const former = await ifMissing<Stats | null>(stat(path), null);
  if (former === null) return replaceFile(path, text, text.startsWith('#!') ? 0o755 : 0o644);
  const temporary = `${path}.holdfast~`;
  const beforeRename = async (): Promise<void> => {
    await chown(temporary, former.uid, former.gid);
    await chmod(temporary, former.mode);
  };
  await replaceFile(path, text, 0o600, { temporary, beforeRename });
}

export async function writeFiles(files: readonly PresetFile[]): Promise<void> {
  for (const { path, text } of files) {
    await mkdir(dirname(path), { recursive: true });
    await writePresetFile(path, text);
  }
}

export function formerTexts(files: readonly PresetFile[]): Promise<FormerText[]> {
  const read = (path: string) => ifMissing<string | null>(readFile(path, 'utf8'), null);
  return Promise.all(files.map(async ({ path }) => ({ path, former: await read(path) })));
}

export async function restoreFiles(files: readonly FormerText[]): Promise<void> {
  for (const { path, former } of files) {
    await (former === null ? rm(path, { force: true }) : writePresetFile(path, former));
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
        .replaceAll('%DEVICE%', device),
    });
  }
  return filled;
}
