/** Writes the archive for a bug report. Each server removes its secrets itself, so they never leave it. */
import { writeFile } from 'node:fs/promises';
import type { BundlePart } from '../contract/doctor.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { readZip } from '../module/zip.ts';
import { errnoOf } from '../system/durable.ts';
import type { Paths } from '../system/paths.ts';
import type { Texts } from './collect.ts';
import { type Findings, found } from './finding.ts';
import { bundleMs, runCollection } from './service.ts';
import { isOlder, type Server, type Survey } from './survey.ts';

const limits = { entries: 10_000, bytes: 64 << 20 };

/** Returns a note for each server whose files are missing. Rejects with HF-CLI-004, HF-DOCTOR-001 or -051. */
export async function writeBundle(
  paths: Paths,
  { report, servers }: Survey,
  file: string,
): Promise<Findings> {
  const others: Record<string, string> = { 'doctor.json': JSON.stringify(report) };
  const notes = [];
  const [own] = servers;
  // The report passes through all servers in turn, because it may quote a secret that only one of them knows. This one's
  // agent takes part, too, since its environment may hold secrets.
  for (const server of servers) {
    const { node } = server;
    try {
      Object.assign(others, await partOf(server, others['doctor.json'] ?? ''));
    } catch (cause) {
      if (server === own) continue;
      const reason = isOlder(cause) ? 'it runs an older version' : messageOf(cause);
      others[`${node}/missing.txt`] = `${reason}\n`;
      notes.push({ ...found('bundle', 'note', 'HF-DOCTOR-050', { reason }), node });
    }
  }
  const isCollected = `${own.node}/status.json` in others;
  const { zip } = await runCollection({
    paths,
    node: own.node,
    own: isCollected ? null : {},
    others,
  });
  await writeFile(file, Buffer.from(zip, 'base64'), { mode: 0o600, flag: 'wx' }).catch(
    (cause: unknown) => {
      const reason = errnoOf(cause) === 'EEXIST' ? 'it exists already' : messageOf(cause);
      throw new HoldfastError('HF-CLI-004', { file, reason }, null, cause);
    },
  );
  return notes;
}

async function partOf({ client, status, silence }: Server, report: string): Promise<Texts> {
  if (status === null) throw new Error(silence);
  const { zip } = await client.ask<BundlePart>({
    method: 'POST',
    path: '/doctor/bundle',
    json: { report },
    timeoutMs: bundleMs,
  });
  const entries = readZip(Buffer.from(zip, 'base64'), limits);
  return Object.fromEntries(entries.map(({ name, data }) => [name, Buffer.from(data).toString()]));
}
