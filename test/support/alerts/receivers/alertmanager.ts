import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cleanup, launch, loopback } from './process.ts';

/**
 * Starts Debian's Alertmanager, which posts each alert at once to `webhook`, grouped by these labels. Returns the URL
 * of its API.
 */
export async function startAlertmanager(
  t: Cleanup,
  route: { readonly name: string; readonly webhook: string; readonly groupBy: readonly string[] },
): Promise<string> {
  const { name, webhook, groupBy } = route;
  const running = launch(t, (folder) => {
    const config = {
      route: { receiver: name, group_by: groupBy, group_wait: '0s', group_interval: '100ms' },
      receivers: [{ name, webhook_configs: [{ url: webhook }] }],
    };
    // JSON is also YAML.
    writeFileSync(join(folder, 'config.yml'), JSON.stringify(config));
    return [
      'prometheus-alertmanager',
      `--config.file=${join(folder, 'config.yml')}`,
      `--storage.path=${folder}`,
      `--web.listen-address=${loopback.addr}:0`,
      '--cluster.listen-address=',
    ];
  });
  const address = () => /"Listening on" address=(\S+)\n/.exec(running.output())?.[1];
  await running.ready(() => address() !== undefined);
  return `http://${address()}/api/v2`;
}
