/** A running primary finds its secondary again at an address that it never had (docs/operate/servers.md). */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../src/lab/host.ts';
import { module, Pair, type Writer } from '../support/lab/pair-support.ts';
import { skip } from '../support/lab/support.ts';

describe('the secondary returns with another address', { skip, timeout: 300_000 }, () => {
  let pair: Pair;
  let writer: Writer;

  const cli = (host: Host, ...words: string[]): Promise<string> => pair.cluster.cli(host, words);

  /** Checks that the secondary gets everything, while the application has never been interrupted. */
  async function followsOn(host: Host): Promise<void> {
    await pair.becomes(host, 'SECOND Ready', 60_000);
    await pair.becomes(pair.a, 'PRIM Ready');
    await pair.goesOn(writer);
    await pair.assertWritten(host, writer.last());
  }

  before(async () => {
    pair = await Pair.up({
      more: ['s3'],
      edit: (xml) => xml.replace(/<heart\b[^>]*?(\/?)>/, '<heart suspect="2s"$1>'),
    });
    await pair.ready();
    writer = await pair.writer(pair.a);
  });
  after(async () => pair?.down());

  test('after it has lost its former one', async () => {
    const { a, b } = pair;
    const addr = b.address().replace(/\d+$/, '22');
    await b.exec(['ip', 'addr', 'del', `${b.address()}/16`, 'dev', b.device()]);
    await b.exec(['ip', 'addr', 'add', `${addr}/16`, 'dev', b.device()]);
    await pair.becomes(a, 'ALONE Ready');
    assert.match(await cli(a, 'cluster', 'readdress', 's2', addr), /no longer used/);
    await followsOn(b);
  });

  test('as another machine that replaces it', async () => {
    const { a, b } = pair;
    const s3 = pair.lab.host('s3');
    await b.power();
    await pair.becomes(a, 'ALONE Ready');
    const [token = ''] = /hf1\.\S+/.exec(await cli(a, 'cluster', 'token', '--replace', 's2')) ?? [];
    await cli(s3, 'cluster', 'join', a.address(), '--token', token, '--node', 's2');
    await pair.cluster.startAgent(s3);
    await pair.mountData(s3);
    await cli(a, 'module', 'copy', module, '-H', 's2');
    await cli(a, 'start', module, '-H', 's2');
    await followsOn(s3);
  });
});
