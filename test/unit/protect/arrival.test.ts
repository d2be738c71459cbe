import assert from 'node:assert/strict';
import { test } from 'node:test';
import { arrivalNotes, arrivalObstacles } from '../../../src/protect/arrival.ts';

const vips = ['203.0.113.10'];

test('the plan names what each way still needs', () => {
  const notes = (arrival?: string) => arrivalNotes({ vips, arrival }, 'db').join();
  assert.match(notes(), /203.0.113.10.*--arrival/);
  assert.match(notes('balancer'), /port 9010/);
  assert.match(notes('provider'), /module copy db/);
  assert.deepEqual(arrivalNotes({ vips: ['127.0.0.9'] }, 'db'), []);
});

test('a health port in use, and a server that knows only ARP, are obstacles', () => {
  const nginx = { ports: [{ protocol: 'tcp', port: 80, addrs: ['0.0.0.0'] }] } as const;
  const said = (arrival: string, ...older: string[]) =>
    arrivalObstacles({ vips, arrival }, older, [nginx]).join();
  assert.match(said('balancer:80'), /not a free port/);
  assert.match(said('route', 's2'), /s2, which needs an update/);
  assert.equal(said('balancer') + said('arp', 's2'), '');
});
