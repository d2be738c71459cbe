/**
 * A TCP connection in raw frames, for one small request. The kernel cannot make it, because it never
 * sends a packet for one of its own addresses over the cable. One segment is in flight at a time, and
 * segments that arrive out of order are left for the server to repeat.
 */
import { randomInt } from 'node:crypto';
import { Duplex } from 'node:stream';
import { type Packet, type Segment, type Station, tcpFlag, tcpSegment } from './packets.ts';
import { againMs, type Wire } from './wire.ts';

const { fin, syn, rst, psh, ack } = tcpFlag;
/** Every host accepts segments of this size (RFC 9293, 3.7.1). */
const segmentBytes = 536;
const nothing = Buffer.alloc(0);

const plus = (seq: number, count: number): number => (seq + count) >>> 0;

export type ConnectionWire = Pick<Wire, 'own' | 'port' | 'send' | 'listen' | 'ask'>;

export class Connection extends Duplex {
  readonly #wire: ConnectionWire;
  readonly #to: Station & { readonly port: number; readonly tag: number };
  /** The number of the first byte that the server has not acknowledged, and of the next one from it. */
  #sent = randomInt(2 ** 32);
  #received = 0;
  #unacknowledged: Buffer = nothing;
  /** How many sequence numbers the segment in flight takes. */
  #inFlight = 0;
  #timer: NodeJS.Timeout | undefined;
  #own: 'open' | 'ending' | 'ended' = 'open';
  #peer: 'none' | 'open' | 'ended' = 'none';

  constructor(wire: ConnectionWire, to: Station & { readonly port: number; readonly tag: number }) {
    super();
    this.#wire = wire;
    this.#to = to;
    // A reset may come when the request is over, and nobody listens any more.
    this.on('error', () => {});
  }

  /** Sends the SYN. The application learns nothing of the connection until `establish`. */
  async knock(): Promise<'accepted' | 'refused' | 'silent'> {
    const frame = this.#frame(syn);
    this.#sent = plus(this.#sent, 1);
    const answer = await this.#wire.ask(frame, (packet) => {
      if (!this.#isMine(packet)) return null;
      if (packet.ack === this.#sent) return packet.flags & (syn | rst) ? packet : null;
      // The server remembers an earlier connection from this port (RFC 9293, 3.5.1).
      if (!(packet.flags & rst)) this.#wire.send(this.#frame(rst, nothing, packet.ack));
      return null;
    });
    if (answer === null) return 'silent';
    if (answer.flags & rst) return 'refused';
    this.#received = plus(answer.seq, 1);
    this.#peer = 'open';
    return 'accepted';
  }

  establish(): this {
    this.#wire.listen((packet) => this.#isMine(packet) && this.#take(packet));
    this.#wire.send(this.#frame(ack));
    process.nextTick(() => this.emit('connect'));
    return this;
  }

  /** Resets the connection, unless both sides have ended it. Call this before the wire closes. */
  abandon(): void {
    const isOver = this.#peer === 'none' || (this.#peer === 'ended' && this.#own === 'ended');
    if (!isOver) this.#wire.send(this.#frame(rst));
    this.#forget();
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#unacknowledged = Buffer.concat([this.#unacknowledged, chunk]);
    if (this.#inFlight === 0) this.#transmit();
    done();
  }

  override _final(done: () => void): void {
    if (this.#own === 'open') this.#own = 'ending';
    if (this.#inFlight === 0) this.#transmit();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this._final(() => done(error));
  }

  #isMine(packet: Packet): packet is Extract<Packet, { kind: 'tcp' }> {
    const { ip, port } = this.#to;
    return packet.kind === 'tcp' && packet.fromPort === port && packet.from.equals(ip);
  }

  #take(segment: Segment): void {
    if (this.#peer === 'none') return;
    if (segment.flags & rst)
      return this.#forget(Object.assign(new Error('connection reset'), { code: 'ECONNRESET' }));
    if (this.#inFlight > 0 && segment.ack === plus(this.#sent, this.#inFlight)) {
      if (this.#unacknowledged.length === 0) this.#own = 'ended';
      this.#unacknowledged = this.#unacknowledged.subarray(this.#inFlight);
      this.#sent = segment.ack;
      this.#transmit();
    }
    if (segment.data.length > 0 || segment.flags & (syn | fin)) this.#receive(segment);
  }

  #receive({ seq, flags, data }: Segment): void {
    const known = (this.#received - seq) | 0;
    const fits = this.#peer === 'open' && known >= 0 && known <= data.length;
    const fresh = fits ? data.subarray(known) : nothing;
    const ends = fits && (flags & fin) !== 0;
    // The rest of a long page is of no use.
    if (this.destroyed && fresh.length > segmentBytes) return this.abandon();
    this.#received = plus(this.#received, fresh.length + Number(ends));
    if (ends) this.#peer = 'ended';
    this.#wire.send(this.#frame(ack, nothing, plus(this.#sent, this.#inFlight)));
    if (fresh.length > 0) this.push(fresh);
    if (ends) this.push(null);
  }

  /** Sends the next data, or else the FIN, until it is acknowledged. */
  #transmit(): void {
    clearInterval(this.#timer);
    const data = this.#unacknowledged.subarray(0, segmentBytes);
    this.#inFlight = data.length || Number(this.#own === 'ending');
    if (this.#inFlight === 0 || this.#peer === 'none') return;
    const send = (): void => this.#wire.send(this.#frame(ack | (data.length ? psh : fin), data));
    this.#timer = setInterval(send, againMs);
    send();
  }

  #forget(error?: Error): void {
    clearInterval(this.#timer);
    this.#peer = 'none';
    this.destroy(error);
  }

  #frame(flags: number, data: Buffer = nothing, seq = this.#sent): Buffer {
    const { own, port: fromPort } = this.#wire;
    const { port: toPort, tag } = this.#to;
    const numbers = { seq, ack: flags & ack ? this.#received : 0 };
    return tcpSegment(own, this.#to, tag, { fromPort, toPort, ...numbers, flags, data });
  }
}
