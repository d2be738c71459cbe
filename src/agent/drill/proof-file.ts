/** The file in which a server keeps its proof for a mirror, and what the last primary has used. */
import * as z from 'zod';
import type { DataUse } from '../../core/protection/data-use.ts';
import type { ProofRecord } from '../../core/protection/proof.ts';
import type { StoreKind } from '../../system/store.ts';

export interface StoredProof extends ProofRecord {
  readonly reference: DataUse | null;
}

export const noProof: StoredProof = { proof: null, failed: null, obstacle: null, reference: null };

const [text, flag] = [z.string(), z.boolean()];
const setup = z.object({ configuration: text, packages: text });

export const datedProof = z.object({ kind: z.enum(['rehearsal', 'service']), wallMs: z.number() });

export const dataUse: z.ZodType<DataUse> = z.object({
  node: text,
  identity: z.array(text),
  files: z.array(z.object({ path: text, isOpen: flag, isEarly: flag })),
  settings: z.array(z.object({ key: text, path: text })),
});

const stored = z.object({
  proof: datedProof.extend({ setup, isUntried: flag }).nullable(),
  failed: setup.nullable(),
  obstacle: text.nullable(),
  reference: dataUse.nullable(),
});

export const proofKind: StoreKind<StoredProof> = {
  kind: 'proof',
  version: 1,
  parse: (content) => stored.parse(content),
};
