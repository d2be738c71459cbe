/**
 * Tests UDP sessions while clients are moved: a DTLS client of OpenSSL must stay with its server.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { HostProcess } from '../../../src/lab/host.ts';
import { eventually, Farm, type Mode, modes, onAll, skip } from '../../support/lab/support.ts';

const names = ['s1', 's2', 's3'] as const;
const secret = ['-psk', '5e55104e', '-cipher', 'PSK'];

/** A client of one module, and what each server has received from it. */
class Session {
  readonly mode: Mode;
  readonly #farm: Farm;
  readonly #addr: string;
  readonly #received = new Map<string, string>();
  #client: HostProcess | null = null;
  #lines = 0;

  constructor(farm: Farm, mode: Mode) {
    this.mode = mode;
    this.#farm = farm;
    this.#addr = `${farm.vip(mode, 4)}:${farm.port(mode, 'spread', 'udp') + 4}`;
  }

  async begin(): Promise<void> {
    const openssl = (tool: string, ...args: string[]): string[] => [
      'openssl',
      tool,
      '-dtls',
      '-quiet',
      ...args,
      ...secret,
    ];
    for (const name of names) {
      const argv = openssl('s_server', '-nocert', '-accept', this.#addr);
      const { child } = await this.#farm.host(name).spawn(argv);
      child.stdout?.on('data', (data) => {
        this.#received.set(name, `${this.#received.get(name) ?? ''}${String(data)}`);
      });
    }
    // Before the servers listen, the kernel would refuse the client, which would then give up.
    const sockets = ['ss', '-Hlun', 'src', this.#addr];
    for (const name of names) {
      await eventually(`${name} to listen`, async () => {
        const { stdout } = await this.#farm.host(name).exec(sockets);
        return stdout.includes(this.#addr) || null;
      });
    }
    const [clients] = this.#farm.lab.clients;
    assert.ok(clients !== undefined);
    this.#client = await clients.spawn(openssl('s_client', '-connect', this.#addr));
  }

  /** Sends a line every 50 ms until one arrives. Returns the server that received it. */
  async server(): Promise<string> {
    const first = this.#lines;
    return eventually(`a datagram of the session in ${this.mode}`, async () => {
      this.#client?.child.stdin?.write(`line ${this.#lines++}.\n`);
      for (const [name, text] of this.#received) {
        for (let line = first; line < this.#lines; line++) {
          if (text.includes(`line ${line}.`)) return name;
        }
      }
      return null;
    });
  }
}

describe('DTLS sessions', { skip, timeout: 240_000 }, () => {
  let farm: Farm;
  let sessions: readonly (Session & { at?: string })[];
  before(async () => {
    farm = await Farm.up();
    sessions = modes.map((mode) => new Session(farm, mode));
    await onAll(sessions, (session) => session.begin());
    for (const session of sessions) session.at = await session.server();
  });
  after(async () => farm?.down());

  const assertStay = async (): Promise<void> => {
    for (const session of sessions) assert.equal(await session.server(), session.at, session.mode);
  };
  /** Waits until the server of each session owns a matching number of buckets. */
  const owned = (count: (buckets: number) => boolean): Promise<unknown> =>
    onAll(sessions, ({ mode, at = '' }) =>
      eventually(`another share of ${at}`, async () => {
        const [spread] = (await farm.status(mode, at)).farm?.groups ?? [];
        return (spread !== undefined && count(spread.buckets)) || null;
      }),
    );
  const agentOf = ({ at = '' }: { at?: string }) => farm.cluster.client(farm.host(at));

  test('survive the drain of their server, and its return', async () => {
    const drains = onAll(sessions, (session) =>
      agentOf(session).drain(session.mode, session.at ?? '', true),
    );
    await owned((buckets) => buckets === 0);
    await assertStay();
    await onAll(sessions, (session) =>
      agentOf(session).drain(session.mode, session.at ?? '', false),
    );
    for (const { drain } of await drains) assert.equal(drain?.outcome, 'undone');
    await owned((buckets) => buckets > 1000);
    await assertStay();
  });

  test('survive changes of power', async () => {
    for (const [power, least, most] of [
      [0, 0, 0],
      [5, 2925, 2926],
      [1, 1365, 1366],
    ] as const) {
      await onAll(sessions, (session) =>
        agentOf(session).power(session.mode, session.at ?? '', 'spread', power),
      );
      await owned((buckets) => buckets >= least && buckets <= most);
      await assertStay();
    }
  });

  test('survive that other servers leave and return', async () => {
    const used = new Set(sessions.map(({ at }) => at));
    for (const name of names.filter((one) => !used.has(one))) {
      await farm.members(names.filter((one) => one !== name));
      await assertStay();
      await farm.members(names);
      await assertStay();
    }
  });
});
