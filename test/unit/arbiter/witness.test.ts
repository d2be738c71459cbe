import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { describe, it } from 'node:test';
import { checks, first } from '../../support/arbiter/contract.ts';
import { startWitness, WitnessWorld } from '../../support/arbiter/witness-world.ts';

describe('a witness', () => {
  for (const { name, run } of checks) {
    it(name, async (t) => await run(await WitnessWorld.make(t)));
  }

  it('answers by IPv6 and IPv4, as it is started by default', async (t) => {
    const world = await WitnessWorld.make(t);
    await world.down();
    const { child, port } = await startWitness(world.state, 0, '[::]');
    t.after(() => child.kill('SIGKILL'));
    const [six, four] = ['::1', '127.0.0.1'].map((addr) =>
      world.client({ keyFiles: world.filesOf(0), addr, port }),
    );
    assert.deepEqual(await six?.swap('db', null, first), { outcome: 'won' });
    assert.deepEqual(await four?.read('db'), { outcome: 'record', record: first });
  });

  it('is connected to before the first question, if the client is prepared', async (t) => {
    const world = await WitnessWorld.make(t);
    const server = createServer().listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    world.client({ keyFiles: world.filesOf(0), addr: '127.0.0.1', port }).prepare?.();
    const [socket] = (await once(server, 'connection')) as [Socket];
    const [hello] = (await once(socket, 'data')) as [Buffer];
    socket.destroy();
    assert.equal(hello[0], 22, 'a TLS handshake begins');
  });

  it('answers by IPv4 where the kernel has no IPv6', async (t) => {
    const world = await WitnessWorld.make(t);
    await world.down();
    const { child, port } = await startWitness(world.state, 0, '[::]', false);
    t.after(() => child.kill('SIGKILL'));
    const register = world.client({ keyFiles: world.filesOf(0), port });
    assert.deepEqual(await register.swap('db', null, first), { outcome: 'won' });
  });
});
