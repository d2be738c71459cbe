/** What a server was like before `protect`. It is on the disk before the first change, and until the last one is undone. */
import * as z from 'zod';
import { Scope } from '../machine/jobs/scope.ts';
import type { ProtectPlan } from '../contract/protect.ts';
import type { StoreKind } from '../system/store.ts';

const texts = z.array(z.string()).readonly();
const Folder = z.object({ path: z.string(), mode: z.int(), uid: z.int(), gid: z.int() });
export type Folder = z.infer<typeof Folder>;

const UnitStates = z.object({ enabled: texts, active: texts });
export type UnitStates = z.infer<typeof UnitStates>;

const UnitLink = z.object({ path: z.string(), target: z.string() });
export type UnitLink = z.infer<typeof UnitLink>;

/** The part that is the same on all servers. */
export const Assignment = z.object({
  /** Distinguishes the attempts to make a module of this name. */
  id: z.string(),
  plan: z
    .looseObject({ module: z.string(), servers: texts, units: texts })
    .transform((plan) => plan as unknown as ProtectPlan),
  /** The ids of the servers of the plan, which may be renamed. */
  nodes: z.array(z.int()),
  /** The units as the operator has named them. These may be aliases. */
  names: texts,
  /** The units that keep running on all servers. */
  everywhere: texts,
  /** The states of the units on the first server, which go wherever the data ends up. */
  serving: UnitStates,
  /** The replicated directories and those above them, as on the first server. */
  folders: z.array(Folder),
  notReplicated: texts,
  /** Aliases and dependencies of the units on the first server. A record lists those it has added. */
  keptLinks: z.array(UnitLink).optional(),
  /** Without this, cron jobs stay with each server. */
  jobs: Scope.optional(),
});
export type Assignment = z.infer<typeof Assignment>;

const FormerText = z.object({ path: z.string(), former: z.string().nullable() });
export type FormerText = z.infer<typeof FormerText>;

export const WantedFile = z.object({
  path: z.string(),
  text: z.string(),
  unless: z.string().optional(),
});

/** What a further order adds to a module. */
export const Extension = z.object({
  id: z.string(),
  /** The whole assignment, with the additions. */
  assignment: Assignment,
  units: texts,
  dirs: texts,
  /** The module's directories that lie within the new ones, which take their place. */
  inner: texts.optional(),
  /** The number of directories that the module had before. */
  position: z.int(),
  files: z.array(WantedFile),
  lan: z.string(),
  /** New texts, by their paths in the module. */
  moduleFiles: z.record(z.string(), z.string()),
  restarts: z.boolean(),
  /** True if cron jobs that were edited on the secondary give way. */
  replacesJobs: z.boolean(),
});
export type Extension = z.infer<typeof Extension>;

/** An extension that this server has begun. After its trial, the others still have to learn the outcome. */
const OpenExtension = z.object({
  phase: z.enum(['trial', 'committed', 'undone']),
  extension: Extension,
  /** The fields of the record, the texts of the extension's files, and the module before the trial. */
  former: z.object({
    serving: UnitStates,
    files: z.array(FormerText),
    texts: z.array(FormerText),
    archive: z.string(),
  }),
});

/** How a module ends. It is decided once, because the evidence disappears with the module. */
export const Ending = z.object({
  /** The server with the newest data; null for a farm, or if nobody knows. */
  keeper: z.string().nullable(),
  /** What becomes of the other server's copy. Unless it stays, that server gets its own files back. */
  copy: z.enum(['stays', 'quarantined', 'deleted']),
});
export type Ending = z.infer<typeof Ending>;

const ProtectRecord = Assignment.extend({
  isDone: z.boolean(),
  /** `reserved`: the step `take` is still to come. `joining`: the step `join` is not complete. */
  stage: z.enum(['reserved', 'joining']).optional(),
  ending: Ending.nullable(),
  before: UnitStates,
  /** The files of presets, each with its former text if there was one. */
  files: z.array(FormerText),
  /** Unit files that are links, which `systemctl disable` removes. */
  links: z.array(UnitLink),
  /** The modules of `watch` that have made way, as archives in base64. */
  watches: z.array(z.object({ name: z.string(), archive: z.string(), wasStarted: z.boolean() })),
  /** Where this server's own files are. Once `isReplaced`, the directories contain only the copy. */
  aside: z.object({ folder: z.string(), isReplaced: z.boolean(), filled: texts }).nullable(),
  /** The added directories in which this server's own files have stayed in place. */
  unmoved: texts.optional(),
  open: OpenExtension.optional(),
  /** The last extension that this record includes. */
  extended: z.object({ id: z.string(), isDone: z.boolean() }).optional(),
});
export type ProtectRecord = z.infer<typeof ProtectRecord>;

export const recordKind: StoreKind<ProtectRecord> = {
  kind: 'protect',
  version: 1,
  parse: (content) => ProtectRecord.parse(content),
};
