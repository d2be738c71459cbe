/** How a witness joins a cluster: what it exchanges with a server, and the call of its own program, which does it. */
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import { builtFile } from '../../native/load.ts';
import { execute } from '../../system/spawn.ts';
import { errorOf } from '../../client/client.ts';

/** What a machine sends to become a witness. */
export const WitnessRequest = z.strictObject({
  token: z.string().max(200),
  name: z.string().max(80),
  /** Certificate request in PEM format. */
  request: z.string().max(4096),
  addrs: z.array(z.string().min(1).max(255)).max(64),
});
export type WitnessRequest = z.infer<typeof WitnessRequest>;

/** What the machine receives. It never learns the secret that the nodes share. */
export interface WitnessAnswer {
  /** Its certificate in PEM format. */
  readonly cert: string;
  readonly clusterId: string;
  /** Its first member list. A server before 0.4.0 omits it. */
  readonly members?: string | undefined;
}
export const WitnessAnswer: z.ZodType<WitnessAnswer> = z.object({
  cert: z.string().max(8192),
  clusterId: z.string().regex(/^[0-9a-f]{16}$/),
});

export interface WitnessJoinOptions {
  /** `ADDR`, `ADDR:PORT` or `[ADDR]:PORT` of a server of the cluster. */
  readonly addr: string;
  readonly token: string;
  readonly name: string;
  /** The folder of the witness. */
  readonly state: string;
  /** Whether to enable and start the unit, if `state` is its folder. */
  readonly start?: boolean;
}

const Joined = z.object({
  clusterId: z.string(),
  started: z.boolean(),
  changed: z.boolean().optional(),
});
export type Joined = z.infer<typeof Joined>;

/**
 * Makes this machine a witness of the cluster that issued the token (native/witness/join.cc). A witness that is already
 * running serves the cluster from then on. Rejects with the error of the program, or of the other server. `onJoined` is
 * called as soon as the machine has its keys, even if its unit then fails to start. Resolves with the cluster's id.
 */
export async function witnessJoin(
  { addr, token, name, state, start = false }: WitnessJoinOptions,
  onJoined: (joined: Joined) => void = () => undefined,
): Promise<string> {
  const args = ['join', addr, `--token=${token}`, `--name=${name}`, `--state=${state}`, '--json'];
  const program = builtFile('holdfast-witness');
  const { error, stdout, stderr } = await execute(program, start ? args : [...args, '--no-start']);
  const joined = stdout === '' ? null : Joined.parse(JSON.parse(stdout));
  if (joined !== null) onJoined(joined);
  if (joined !== null && error === null) return joined.clusterId;
  if (stderr.startsWith('{"error":')) throw errorOf(Buffer.from(stderr), 400);
  // The message of the error would contain the token.
  const reason = stderr.trim() || `${program}: ${error?.signal ?? error?.code}`;
  throw new HoldfastError('HF-ARBITER-001', { reason });
}
