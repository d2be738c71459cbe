/** Both processes of the engine die beneath a service that confirms through a call which cannot fail. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { module, type Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';
import {
  assertConfirmed,
  engineKiller,
  roles,
  sh,
  volume,
  volumePair,
} from '../../support/lab/volume.ts';

const port = 1099;
const agent = '$(pgrep -P $(pgrep -x holdfastd) -f agent.js)';
const findKeepers = "pgrep -f 'volume [k]eep'";

describe('a volume whose engine dies', { skip, timeout: 600_000 }, () => {
  let pair: Pair;
  before(async () => {
    pair = await volumePair();
    await pair.ready();
  });
  after(() => pair.down());

  const keepersOf = async (host: Host) =>
    (await pair.sh(host, findKeepers)).stdout.split('\n').filter(Boolean);

  /** Kills the primary's engine after the script `first`, while a client of the virtual IP collects confirmations. No script stops the writer. */
  async function assertNothingLost(folder: string, first = ':'): Promise<void> {
    const [primary] = await roles(pair);
    const writer = `mkdir ${volume}/${folder} && cd ${volume}/${folder} || exit
      i=1; while echo $i >$i; do
        sync -f .; echo $i; i=$((i+1))
        until [ $i -le 10 ] || [ -e /run/${folder}.dead ]; do sleep 0.01; done
      done`;
    const serve = `const server = net.createServer((socket) => {
      child_process.spawn('sh', ['-c', process.argv[1]], { stdio: ['ignore', socket, 'ignore'] });
      server.close();
    }).listen(${port}, () => console.log('listening'))`;
    const server = await primary.spawn([process.execPath, '-e', serve, writer]);
    await new Promise((resolve) => server.child.stdout?.once('data', resolve));
    const listen = `net.connect(${port}, '${pair.lab.vip(1)}').pipe(process.stdout)`;
    const client = await pair.lab.host('wit').spawn([process.execPath, '-e', listen]);
    let said = '';
    client.child.stdout?.on('data', (data: Buffer) => (said += data.toString()));
    const last = () => Number(said.split('\n').at(-2) ?? 0);
    // The writer pauses here, so that its next file is one that no engine has seen.
    await eventually('ten confirmations', async () => last() === 10 || null);

    const { worker } = (await pair.status(primary)).replica?.engine ?? {};
    await sh(primary, `${first}; ${await engineKiller(pair, primary)}; touch /run/${folder}.dead`);
    const hasEnded = async () => {
      const status = await pair.status(primary).catch(() => null);
      return ![undefined, worker].includes(status?.replica?.engine['worker']) || null;
    };
    // The stop script would be killed after 20 s.
    await eventually('a new engine', hasEnded, 18_000).catch(async (error: unknown) => {
      throw new Error(`${String(error)}\n${await pair.stories()}`, { cause: error });
    });
    const [next, standby] = await roles(pair);
    await assertConfirmed(next, folder, last());
    assert.deepEqual(await keepersOf(standby), []);
    for (const each of [client, server]) each.kill('SIGKILL');
  }

  test('no client gets a confirmation for a lost write', () => assertNothingLost('plain'));

  test('that holds if the agent dies in the same moment', () =>
    assertNothingLost('agent', `kill -9 ${agent}; sleep 0.1`));

  test('that holds under the next agent, which replaces a keeper that has died', async () => {
    const [primary] = await roles(pair);
    for (const victim of [agent, `$(${findKeepers})`]) {
      const [former] = await keepersOf(primary);
      await sh(primary, `kill -9 ${victim}`);
      await eventually('a single new keeper', async () => {
        const [keeper, ...more] = await keepersOf(primary);
        return (keeper !== undefined && keeper !== former && more.length === 0) || null;
      });
    }
    await delay(200);
    await assertNothingLost('adopted');
  });

  test('a stop script that waits for the volume does not hold up the stop', async () => {
    const [primary] = await roles(pair);
    const script = `/etc/holdfast/modules/${module}/bin/stop_prim`;
    await sh(primary, `sed -i '1a touch /run/stopping; sync -f "$DIR"' ${script}`);
    await assertNothingLost('stopped');
    assert.ok(primary.exists('/run/stopping'));
  });
});
