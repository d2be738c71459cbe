/** Tests the channels that stay on the server, and what the agent knows about all of them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { journalMessageId } from '../../../src/alerts/channels/journald.ts';
import { batchOf, secretProblem } from '../../../src/alerts/channels/needs.ts';
import { openProgram } from '../../../src/alerts/channels/program.ts';
import type { Message } from '../../../src/alerts/message.ts';
import { groupLives, signalGroup } from '../../../src/module/process.ts';
import { loadedBy } from '../../support/house/imports.ts';
import { read, sources } from '../../support/house/source.ts';
import { eventually, lineOf } from '../../support/module/helpers.ts';
import {
  begin,
  channelOf,
  end,
  fails,
  forRoot,
  oddLine,
  oddText,
} from '../../support/alerts/channel-samples.ts';
import { scratch, startJournald } from '../../support/alerts/receivers.ts';

describe('a program', () => {
  /** The script may write to "$0.out". */
  function program(t: TestContext, script: string, mode = 0o755) {
    const path = join(scratch(t), 'tell me');
    writeFileSync(path, `#!/bin/sh\n${script}\n`, { mode });
    return channelOf('exec', `name="lamp" path="${path}"`);
  }

  it('gets the message in its environment, and nothing of the agent', async (t) => {
    const config = program(t, 'cat /proc/$$/environ >"$0.out"');
    const odd = { ...begin, text: oddText, module: null, hint: 'x'.repeat(200_000) };
    assert.equal(await openProgram(config, null)([odd]), 'exit status 0');
    const entries = readFileSync(`${config.path}.out`, 'utf8').split('\0').slice(0, -1);
    const env = new Map(entries.map((entry) => entry.split(/=(.*)/s, 2) as [string, string]));
    const value = (name: string) => env.get(`HOLDFAST_ALERT_${name}`);
    assert.deepEqual(['TEXT', 'STORY', 'MODULE', 'KIND', 'TEST', 'CHANNEL'].map(value), [
      oddLine,
      'db2 is silent.\nClients waited 1.8 s.',
      '',
      'begin',
      '0',
      'lamp',
    ]);
    const manual = read('docs/reference/alert-channels.md');
    for (const name of env.keys()) assert.ok(manual.includes(`\`${name}\``), name);
  });

  it('runs once for each message, until it fails', async (t) => {
    const script = 'echo $HOLDFAST_ALERT_KIND >>"$0.out"; [ $HOLDFAST_ALERT_KIND = begin ] && exit';
    const config = program(t, `${script}; echo the lamp is broken >&2; exit 3`);
    await fails(
      openProgram(config, null)([begin, end, begin]),
      /exit status 3: the lamp is broken/,
    );
    assert.equal(readFileSync(`${config.path}.out`, 'utf8'), 'begin\nend\n');
  });

  it('runs as the account, without further groups', forRoot, async (t) => {
    const deliver = openProgram(program(t, 'echo $(id -u) $(id -G)'), { uid: 65534, gid: 65533 });
    assert.equal(await deliver([begin]), 'exit status 0: 65534 65533');
  });

  it('says why it did not run or end', async (t) => {
    const attempt = (config: ReturnType<typeof program>) => openProgram(config, null)([begin]);
    await fails(attempt(channelOf('exec', 'path="/no/lamp"')), /does not exist/);
    await fails(attempt(program(t, '', 0o644)), /may not execute/);
    await fails(attempt(program(t, 'kill -TERM $$')), /failed with SIGTERM/);
  });

  it('is killed at the time limit, with what it has started', async (t) => {
    const config = program(t, `trap '' TERM; sleep 600 & echo $$ >"$0.out"; wait`);
    let pid: string | null = null;
    // On a busy machine, the limit may come before the script has started anything.
    for (let limitMs = 200; pid === null; limitMs *= 2) {
      await fails(openProgram(config, null, { limitMs })([begin]), /was killed/);
      pid = lineOf(`${config.path}.out`);
    }
    await eventually(() => !groupLives(Number(pid)), 'the group ends');
  });

  it('may leave a process in the background, and may write a lot', async (t) => {
    const config = program(t, 'sleep 600 & echo $$ >"$0.out"; seq 100000');
    assert.match(await openProgram(config, null)([begin]), /^exit status 0: \d+$/);
    assert.ok(signalGroup(Number(lineOf(`${config.path}.out`)), 'SIGKILL'));
  });
});

describe('journald', forRoot, () => {
  /** Delivers in a process that `enter` starts, and returns the answer or the error. */
  function deliverIn([file = '', ...args]: readonly string[], messages: readonly Message[]) {
    const module = new URL('../../../src/alerts/channels/open.js', import.meta.url);
    const code = `
      const deliver = (await import('${module.href}')).openChannel({ kind: 'journald' }, null);
      process.setuid(65534);
      console.log(await deliver(${JSON.stringify(messages)}).catch(String));`;
    const node = [process.execPath, '--input-type=module', '-e', code];
    return execFileSync(file, [...args, ...node], { encoding: 'utf8' }).trim();
  }

  it('gets entries with fields that no text can add to', async (t) => {
    const journald = await startJournald(t);
    const answer = deliverIn(journald.enter, [{ ...begin, text: oddText }, end]);
    assert.equal(answer, 'written to the journal');
    const [first, last] = await eventually(() => {
      const entries = journald.entries(`MESSAGE_ID=${journalMessageId}`);
      return entries.length === 2 && entries;
    }, 'both entries are in the journal');
    assert.equal(first?.['MESSAGE'], `[shop] Critical: ${oddLine}`);
    assert.equal(first['HOLDFAST_CODE'], 'HF-ALERT-101');
    assert.deepEqual(first['HOLDFAST_STORY'], begin.story);
    assert.deepEqual([first['PRIORITY'], last?.['PRIORITY']], ['2', '5']);
    assert.ok(read('docs/reference/alert-channels.md').includes(journalMessageId));
  });

  it('is missed if it does not run', () => {
    const without = [
      'unshare',
      '--mount',
      'sh',
      '-c',
      'mount -t tmpfs none /run && exec "$@"',
      '-',
    ];
    assert.match(deliverIn(without, [begin]), /^DeliveryError: journald is not running/);
  });
});

describe('what the agent knows about channels', () => {
  const mail = channelOf('mail', 'host="mx" from="a@b" to="c@d" user="ha"');
  const v3 = channelOf('snmp', 'host="noc" user="ha"');
  const hook = (format: string) => channelOf('webhook', `format="${format}"`);
  const beat = { secret: 'beat', intervalMs: 1000 };

  it('loads no package', () => {
    const product = sources(['src'], ['.ts']);
    const { dependencies } = JSON.parse(read('package.json')) as { dependencies: object };
    const packagesOf = (file: string) =>
      Array.from(
        loadedBy(`src/alerts/channels/${file}.ts`, product),
        (name) => name.split('/')[0],
      ).filter((name) => name !== undefined && name in dependencies);
    assert.deepEqual(new Set(packagesOf('open')), new Set(['nodemailer', 'net-snmp']));
    assert.deepEqual(['needs', 'program'].flatMap(packagesOf), []);
  });

  it('is that only mail and chats take several messages', () => {
    const many = [mail, hook('slack'), hook('teams')];
    assert.ok(many.every((config) => batchOf(config) > 1));
    const single = [
      v3,
      hook('json'),
      hook('alertmanager'),
      hook('pagerduty'),
      channelOf('journald'),
    ];
    assert.ok(single.every((config) => batchOf(config) === 1));
  });

  it('is which secrets can work', () => {
    for (const [config, secret, problem] of [
      [mail, 'with spaces \r\n', null],
      [mail, ' \n', /empty/],
      [mail, 'hidden\nhidden', /more than one line/],
      [mail, 'hidden\0', /control character/],
      [channelOf('snmp', 'host="noc"'), 'public', null],
      [v3, 'long enough\r\nthis one too\r\n', null],
      [v3, 'long enough\nhidden', /at least 8/],
      [hook('json'), '\ufeff HTTPS://example.org/a\nkey\n', null],
      [hook('json'), 'https://example.org/a hidden key', /only one key/],
      [hook('slack'), 'https://example.org/a hidden', /nothing may follow/],
      [hook('teams'), 'example.org/hidden', /no valid URL/],
      [hook('pagerduty'), 'R0UTING', null],
      [hook('pagerduty'), 'R0UTING https://example.org/v2/enqueue', null],
      [hook('pagerduty'), 'https://example.org/hidden', /routing key/],
      [beat, 'http://example.org/ping', null],
      [beat, 'file:///hidden', /no valid URL/],
    ] as const) {
      const found = secretProblem(config, secret);
      if (problem === null) assert.equal(found, null, secret);
      else assert.match(found ?? '', problem);
      assert.doesNotMatch(found ?? '', /hidden/);
    }
  });
});
