/**
 * A distant copy of the directory of a Duo. It is the engine of a secondary for which no write
 * waits.
 */
import { join } from 'node:path';
import type { Duo } from './duo.ts';
import { freePort, type Options, type Side, until } from './pair.ts';
import { Relay } from './relay.ts';

export class Distant {
  /** Its index among the distant copies of the primary. */
  readonly index: number;
  readonly side: Side;
  /** The relay between the copy and the primary, or null if they are connected directly. */
  readonly relay: Relay | null;
  readonly #duo: Duo;
  readonly #port: number;

  private constructor(duo: Duo, index: number, side: Side, port: number, relay: Relay | null) {
    this.index = index;
    this.side = side;
    this.relay = relay;
    this.#duo = duo;
    this.#port = port;
  }

  /** Creates a copy that listens on `port`. */
  static async make(
    duo: Duo,
    index: number,
    side: Side,
    port: number,
    relayed: boolean,
  ): Promise<Distant> {
    return new Distant(duo, index, side, port, relayed ? await Relay.make(port) : null);
  }

  /** The address that the primary uses. */
  get address(): string {
    return `127.0.0.1:${this.relay?.port ?? this.#port}`;
  }

  /** The copy's folder in the state folder of the primary, as this process sees it. */
  get notes(): string {
    const { prim } = this.#duo;
    return join(prim.space.seen(prim.state), `distant-${this.index}`);
  }

  open(values: Options = {}): Promise<void> {
    return this.#duo.openCopy(this.side, { listen: `127.0.0.1:${this.#port}`, ...values });
  }

  /** Starts the engine and opens the copy again. */
  async returns(values: Options = {}): Promise<void> {
    await this.side.launch();
    await this.open(values);
  }

  close(): Promise<void> {
    return this.side.request('close');
  }

  /**
   * Kills both processes with SIGKILL. With `pull`, everything that is not on the disk is lost as
   * well.
   */
  crash(how: 'kill' | 'pull' = 'kill'): Promise<void> {
    return this.#duo.crash(this.side, how);
  }

  /**
   * Lets a killed copy apply its journal at an address where no primary finds it, and closes it.
   * Returns its state after that.
   */
  async replayed(): Promise<string> {
    await this.returns({ listen: `127.0.0.1:${await freePort()}` });
    let state = '';
    await until(`${this.side.name} has applied its journal`, async () => {
      const { all, applied, durable } = await this.side.status();
      state = all['state'] ?? '';
      return all['replaying'] === '0' && applied === durable;
    });
    await this.close();
    return state;
  }

  /** Returns a value about this copy from the primary's status. */
  async said(key: string): Promise<string> {
    return (await this.#duo.prim.status()).all[`distant${this.index}_${key}`] ?? '';
  }

  async figure(key: string): Promise<number> {
    const said = await this.said(key);
    return said === '' ? Number.NaN : Number(said);
  }

  /** See Duo.heard. */
  heard(
    name: string,
    values: Readonly<Record<string, string>> = {},
    from = 0,
  ): Promise<Readonly<Record<string, string>>> {
    return this.#duo.heard(this.#duo.prim, name, { distant: String(this.index), ...values }, from);
  }

  /** Returns the values of the primary's events about this copy since event number `from`. */
  #heard(name: string, from: number): readonly Readonly<Record<string, string>>[] {
    const { events } = this.#duo.prim;
    const mine = events.slice(from).filter((event) => event.name === name);
    const values = mine.map((event) => event.values);
    return values.filter(({ distant }) => distant === String(this.index));
  }

  /** Returns how many of these events contain the wanted values. */
  times(name: string, wanted: Readonly<Record<string, string>>, from = 0): number {
    const fits = (values: Readonly<Record<string, string>>): boolean =>
      Object.entries(wanted).every(([key, value]) => values[key] === value);
    return this.#heard(name, from).filter(fits).length;
  }

  /**
   * Returns the bytes that were sent to the copy in completed and interrupted resyncs since event
   * number `from`.
   */
  stated(from = 0): number {
    return this.#heard('resync', from).reduce((sum, { sent = '0' }) => sum + Number(sent), 0);
  }

  /**
   * Waits until the copy is in sync, and has applied everything that the primary had at the first
   * check after that. If the application continues to write, there may never be a moment at which
   * the copy lacks nothing.
   */
  async inSync(ms = 60_000): Promise<void> {
    let shown = '';
    let wanted: bigint | null = null;
    const met = async (): Promise<boolean> => {
      const { all } = await this.#duo.prim.status();
      const say = (key: string): string => all[`distant${this.index}_${key}`] ?? '';
      const isIn = say('peer') === 'connected' && say('insync') === '1';
      wanted = isIn ? (wanted ?? BigInt(say('last'))) : null;
      const copy = await this.side.status();
      const figures = Object.entries(all).filter(([key]) => key.startsWith('distant'));
      shown = JSON.stringify([Object.fromEntries(figures), copy.all]);
      return wanted !== null && copy.all['state'] === 'in_sync' && copy.applied >= wanted;
    };
    await until('the distant copy is in sync', () => met().catch(() => false), ms).catch(() => {
      const said = [this.#duo.prim, this.side].map(({ events }) => events.slice(-16));
      throw new Error(`${this.side.name} is not in sync: ${shown}\n${JSON.stringify(said)}`);
    });
  }

  /** Waits until the copy is equal to the primary, which must not change meanwhile. */
  async isEqual(): Promise<void> {
    await this.inSync();
    const lags = async (key: string): Promise<boolean> => (await this.figure(key)) !== 0;
    await until('the distant copy lacks nothing', async () => {
      return !(await lags('lag_bytes')) && !(await lags('lag_ms'));
    });
    await this.#duo.assertEqual(this.#duo.prim.seen, this.side.seen);
  }
}
