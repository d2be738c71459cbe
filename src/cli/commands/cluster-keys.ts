/** cluster keys: shows and renews the keys by which the members know each other. */
import type { Command } from 'commander';
import type { KeysStatus } from '../../contract/answers/keys.ts';
import { HoldfastError } from '../../errors.ts';
import { table } from '../format.ts';
import {
  act,
  type CommonOptions,
  onNodes,
  printJson,
  type Run,
  withJson,
  withNodes,
} from '../run.ts';
import { authorityOf, clusterOrder } from '../servers.ts';

export function keyCommands(cluster: Command, run: Run): void {
  const keys = cluster.command('keys').description('show or renew the keys of the members');
  const print = (options: CommonOptions, status: KeysStatus, after = ''): void => {
    if (options.json === true) printJson(run.io, status);
    else run.io.out(keysText(status) + after);
  };

  const list = keys
    .command('list', { isDefault: true })
    .description('show the keys that this server admits');
  // A mistyped command would otherwise count as an argument of the default one.
  keys.hook('preSubcommand', ({ args: [word = 'list'] }, chosen) => {
    if (chosen !== list || word === 'list' || word.startsWith('-')) return;
    keys.error(`error: unknown command '${word}'; use list, renew or admit`);
  });
  act(run, withNodes(list), async (options: CommonOptions) => {
    const call = { method: 'GET', path: '/cluster/keys', timeoutMs: 60_000 } as const;
    await onNodes(run, options, (client) => client.ask<KeysStatus>(call), keysText);
  });

  const renew = keys
    .command('renew')
    .description('renew the keys of all servers and the witness, and the secret, without a stop');
  act(run, withJson(renew), async (options: CommonOptions) => {
    const holder = await authorityOf(run.io.connect());
    const status = await clusterOrder<KeysStatus>(holder, 'keys/renew', {});
    const next = `next: run \`holdfast cluster backup FILE\` on ${status.node}, because earlier backups contain the former keys\n`;
    print(options, status, next);
  });

  const admit = keys
    .command('admit')
    .description('admit a member whose key this server does not know, as after a restored snapshot')
    .argument('<name>', 'the server or witness')
    .argument('<key>', 'the fingerprint of its key');
  act(run, withJson(admit), async (options: CommonOptions, name = '', value = '') => {
    const key = value.replace(/[\s:]/g, '').toLowerCase();
    if (!/^[0-9a-f]{64}$/.test(key)) {
      const expected = 'a fingerprint of 64 hexadecimal digits';
      throw new HoldfastError('HF-CLI-005', { value, expected, command: 'cluster keys admit' });
    }
    print(options, await clusterOrder(run.io.connect(), 'keys/admit', { name: name.trim(), key }));
  });
}

function keysText({ node, key, members, secretWallMs, pending }: KeysStatus): string {
  const rows = members.flatMap(({ kind, name, keys }) =>
    (keys.length === 0 ? ['not known yet, so it is admitted by its name'] : keys).map((one) => [
      name,
      kind,
      one,
    ]),
  );
  const isEvident = members.some((one) => one.name === node && one.keys.join() === key);
  const renewed = new Date(secretWallMs ?? 0).toISOString().slice(0, 16).replace('T', ' ');
  const lines = [
    ...(isEvident ? [] : [`${node} uses the key ${key}`]),
    `the secret ${secretWallMs === null ? 'has never been renewed' : `was renewed on ${renewed} UTC`}`,
    ...(pending.length === 0 ? ['all members have confirmed this list'] : pending),
  ];
  return `${table(['MEMBER', 'KIND', 'KEY'], rows, false)}\n${lines.join('\n')}\n`;
}
