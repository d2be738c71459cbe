/** What Holdfast knows about an application. docs/operate/own-preset.md describes each field. */
import * as z from 'zod';
import { type GreetingProtocol, greetingPorts } from '../config/model.ts';

const text = z.string().trim().min(1);
const texts = z.array(text).readonly();
const path = text.startsWith('/');
const paths = z.array(path).readonly();
const port = z.int().min(1).max(65_535).optional();
const oneOf = <const Word extends string>(words: readonly Word[]) =>
  text.toLowerCase().pipe(z.enum(words));

const Request = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('tcp'), port }),
  z.strictObject({
    kind: z.literal('greeting'),
    port,
    protocol: oneOf(Object.keys(greetingPorts) as GreetingProtocol[]),
  }),
  z.strictObject({
    kind: z.literal('http'),
    port,
    path: text.regex(/^\/[!-~]*$/, 'must begin with "/" and contain no spaces').optional(),
    host: text.optional(),
    status: z.coerce
      .string()
      .regex(/^[1-5]\d\d(-[1-5]\d\d)?$/, 'must be a status or a range, such as "200-299"')
      .optional(),
  }),
]);

/** A request that proves an application healthy. Without a port, it is tried at each one. */
export type Request = z.infer<typeof Request>;

/** The content of preset.json. */
export const Description = z
  .strictObject({
    units: texts,
    programs: texts,
    mode: oneOf(['mirror', 'farm']),
    directories: paths,
    notReplicated: texts,
    ack: oneOf(['strict', 'fsync']),
    exported: z.boolean(),
    compare: paths,
    ignore: paths,
    checks: z.array(Request).readonly(),
    portsChange: z.boolean(),
    companions: texts,
    everywhere: texts,
    files: z.array(z.strictObject({ path, from: text, unless: text.optional() })),
    unitSettings: texts,
    client: text,
    notes: texts,
  })
  .partial();

/** A file that `protect` writes on every server, and that `unprotect` removes. */
export interface PresetFile {
  readonly path: string;
  readonly text: string;
  /** A shell script. If it succeeds, the file is not needed. */
  readonly unless?: string;
}

export interface Preset extends Readonly<Omit<z.infer<typeof Description>, 'files'>> {
  /** The name of its folder, and the value of `--preset`. */
  readonly name: string;
  readonly folder: string;
  readonly files: readonly PresetFile[];
  /** The files that a module receives, by their paths in the folder. */
  readonly scripts: Readonly<Record<string, string>>;
}

/** The scripts that run when a module starts or stops its units, or becomes the secondary. */
export const hookNames = [
  'before_start',
  'after_start',
  'before_stop',
  'after_stop',
  'start_second',
] as const;
