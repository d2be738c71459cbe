/** What people are told about lost servers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testIncidents } from '../../support/lab/incidents.ts';
import { killAgent } from '../../support/lab/protect.ts';
import { runWitness, sh } from '../../support/lab/spoiled/world.ts';

testIncidents(
  [
    {
      name: 'the primary loses its power',
      on: 'primary',
      begin: (_, host) => host.power(),
      end: (world, host) => world.boot(host),
      cause: /HOST is silent/,
      says: /db: s\d took over .* clients waited/,
    },
    {
      name: 'the standby loses its power',
      on: 'standby',
      begin: (_, host) => host.power(),
      end: (world, host) => world.boot(host),
      cause: /HOST is silent/,
      says: /db: it runs alone/,
    },
    {
      name: 'the agent of the standby freezes',
      on: 'standby',
      begin: (_, host) => sh(host, killAgent.replace('-9', '-STOP')),
      end: (_, host) => sh(host, killAgent.replace('-9', '-CONT')),
      cause: /the agent of HOST does not respond/,
      says: /journalctl -u holdfast/,
    },
    {
      name: 'the witness dies',
      on: 'standby',
      // A mirror at rest asks its arbiter only during an inspection, so this does not wait for the next one.
      begin: async (world) => {
        await sh(world.witness, 'pkill -KILL -s $(cat /run/witness.pid)');
        await world.inspected();
      },
      end: ({ witness }) => sh(witness, runWitness),
      cause: /the arbiter cannot be used|cannot use the arbiter/,
      says: /are served/,
    },
  ],
  (world) => {
    test('an outage of both servers is reported afterwards', async (t) => {
      const hosts = [world.primary, world.standby];
      await Promise.all(hosts.map((host) => host.power()));
      await Promise.all(hosts.map((host) => world.boot(host)));
      const messages = await world.settled(t);
      assert.equal(messages.length, 1);
      assert.match(messages.join(), /all servers were down at once, .* clients are served again/);
    });
  },
);
