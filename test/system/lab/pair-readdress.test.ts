/** Tests an automatic mirror whose secondary gets other addresses, or is installed again. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('a mirror whose secondary is changed', { skip, timeout: 300_000 }, () => {
  let pair: Pair;
  before(async () => {
    pair = await Pair.up({ lans: 2 });
    await pair.ready();
  });
  after(async () => pair?.down());

  const onPrimary = (...words: string[]): Promise<string> => pair.cluster.cli(pair.a, words);
  const alerts = async (): Promise<string> =>
    JSON.stringify((await pair.cluster.client(pair.b).status()).alerts);

  test('the connection to the witness moves as soon as the former address is removed', async () => {
    const [former, device] = [pair.b.address(), pair.b.device(0)];
    const connections = async (): Promise<string> =>
      (await pair.sh(pair.b, 'ss -Htn state established dport = 9530')).stdout;
    await pair.sh(pair.b, 'sysctl -qw net.ipv4.conf.all.promote_secondaries=1');
    await pair.sh(pair.b, `ip addr add 10.50.0.22/16 dev ${device}`);
    await onPrimary('cluster', 'readdress', 's2', '10.50.0.22');
    assert.ok((await connections()).includes(`${former}:`));
    await pair.sh(pair.b, `ip addr del ${former}/16 dev ${device}`);
    // A swap asks the witness first, and is refused if that does not answer.
    await pair.cluster.cli(pair.b, ['swap', module]);
    assert.match(await connections(), /10\.50\.0\.22:/);
    await pair.settled();
    await onPrimary('swap', module);
    await pair.settled();
  });

  test('a secondary that waits for an address that it has lost follows cluster.xml', async () => {
    await pair.b.power();
    await pair.becomes(pair.a, 'ALONE Ready');
    await pair.boot(pair.b);
    await pair.cluster.cli(pair.b, ['start', module]);
    await eventually('the mirror to wait for its former address', async () =>
      (await pair.status(pair.b)).why.join().includes('has the address 10.50.0.22') ? true : null,
    );
    const said = await onPrimary('cluster', 'readdress', 's2', pair.b.address());
    assert.match(said, /10\.50\.0\.22 is no longer used/);
    await pair.settled();
  });

  test('installed again over its files, it fails to start and says what to do', async () => {
    await pair.sh(pair.a, 'echo one >/run/data/orders && sync /run/data/orders');
    await onPrimary('stop', module, '-H', 's2');
    await onPrimary('module', 'uninstall', module, '-H', 's2');
    await onPrimary('module', 'copy', module, '-H', 's2');
    await assert.rejects(onPrimary('start', module, '-H', 's2'), /HF-CLI-037/);
    await eventually('an alert with the cause', async () =>
      /waiting for an operator: .* is not empty.*second fullsync/.test(await alerts())
        ? true
        : null,
    );
    const why = await pair.cluster.cli(pair.b, ['why', module]);
    assert.match(why, /WAIT[^]*second fullsync/);
    assert.doesNotMatch(why, /maxloop|holdfast prim/);
    await onPrimary('second', 'fullsync', module, '-H', 's2');
    await pair.settled();
  });
});
