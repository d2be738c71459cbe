/** The messages by which a server asks another one to probe it, and gets the result. */
import * as z from 'zod';
import { type GreetingProtocol, greetingPorts } from '../../config/model.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import {
  carriers,
  datagramOutcomes,
  type Observation,
  portOutcomes,
  ways,
} from '../../core/path/types.ts';
import { within } from '../../system/time-limit.ts';
import { macSchema } from '../state/runtime.ts';

export const portsMax = 16;
export const requestMsMax = 30_000;
/** An observer needs at most this long for everything but the request. */
const overheadMs = 8000;

const [text, port, bucket] = [z.string(), z.int().min(0).max(65_535), z.int().min(0).max(4095)];
const request = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('http'),
    path: text,
    tls: z.boolean(),
    site: text.nullable(),
    status: z.array(z.tuple([z.int(), z.int()]).readonly()).readonly(),
    text: text.nullable(),
  }),
  z.object({
    kind: z.literal('greeting'),
    protocol: z.enum(Object.keys(greetingPorts) as GreetingProtocol[]),
  }),
  /** A whole connection without data, because a proxy answers the handshake itself. */
  z.object({ kind: z.literal('connection') }),
]);
export type ProbeRequest = z.infer<typeof request>;

const order = z.object({
  addr: z.union([z.ipv4(), z.ipv6()]),
  /** Absent with ARP. */
  carrier: z.enum(carriers).optional(),
  /** The MAC addresses that may answer for it. The usual one comes first. */
  macs: z.tuple([macSchema], macSchema),
  /** A bucket whose ARP requests the sender answers. Without one, the address is not resolved. */
  arpBucket: bucket.nullable(),
  /** Without a request, or with one of a later version, there is only a handshake. */
  ports: z.array(z.object({ port, bucket, request: request.nullable().catch(null) })).max(portsMax),
  /** The UDP ports whose requests are to be sent. */
  datagrams: z.array(port).max(portsMax).optional(),
  timeoutMs: z.number().min(0).max(requestMsMax),
});
export type ProbeOrder = z.infer<typeof order>;

const observation: z.ZodType<Observation> = z.object({
  way: z.enum(ways),
  stranger: macSchema.nullable(),
  ports: z.array(z.object({ port, outcome: z.enum(portOutcomes), detail: text })),
  datagrams: z.array(z.object({ port, outcome: z.enum(datagramOutcomes) })).optional(),
});

const Message = z.discriminatedUnion('what', [
  z.object({ what: z.literal('probe'), id: z.int(), order }),
  z.object({ what: z.literal('observed'), id: z.int(), observation }),
]);
type Message = z.infer<typeof Message>;

type Channel = Pick<PeerChannel, 'send' | 'onMessage' | 'onConnection'>;

export class ProbeOrders {
  readonly #channel: Channel;
  /** Whether each server has said in its greeting that it probes. */
  readonly #probes = new Map<number, boolean>();
  readonly #waiting = new Map<number, { node: number; end(seen: Observation | null): void }>();
  /** The answer to an order of the previous agent must not pass for that to a new one. */
  #lastId = Date.now();

  /** Create it before any server connects. `observe` must never reject. */
  constructor(channel: Channel, observe: (order: ProbeOrder) => Promise<Observation>) {
    this.#channel = channel;
    channel.onConnection((node, connected) => {
      if (connected) return;
      for (const one of this.#waiting.values()) if (one.node === node) one.end(null);
    });
    channel.onMessage((from, raw) => {
      const { kind, probes } = (raw ?? {}) as Record<string, unknown>;
      if (kind === 'hello') this.#probes.set(from, probes === true);
      const message = kind === 'path' ? Message.safeParse(raw).data : undefined;
      if (message === undefined) return;
      const { id } = message;
      if (message.what === 'observed') return this.#waiting.get(id)?.end(message.observation);
      void observe(message.order).then((seen) =>
        this.#send(from, { what: 'observed', id, observation: seen }),
      );
    });
  }

  understands(node: number): boolean {
    return this.#probes.get(node) === true;
  }

  /** Resolves to null if that server does not report in time. */
  async ask(node: number, what: ProbeOrder): Promise<Observation | null> {
    const id = ++this.#lastId;
    if (!this.#send(node, { what: 'probe', id, order: what })) return null;
    const answer = new Promise<Observation | null>((end) => this.#waiting.set(id, { node, end }));
    try {
      return await within(what.timeoutMs + overheadMs, answer, () => null);
    } finally {
      this.#waiting.delete(id);
    }
  }

  #send(node: number, message: Message): boolean {
    return this.#channel.send(node, { kind: 'path', ...message });
  }
}
