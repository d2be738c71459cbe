/** Services for the tests of `protect`, each with its own port and address. */
import assert from 'node:assert/strict';
import type { Host } from '../../../src/lab/host.ts';
import { sh, World } from './spoiled/world.ts';

export const said = (host: Host, command: string) => sh(host, `holdfast ${command} 2>&1`, false);
export const stateOf = (host: Host, unit: string) =>
  sh(host, `echo $(systemctl is-enabled ${unit}) $(systemctl is-active ${unit})`);
export const unitFile = (name: string, ...lines: string[]): string =>
  `cat >/etc/systemd/system/${name} <<'END'\n${lines.join('\n')}\n[Install]\nWantedBy=multi-user.target\nEND\n`;

/** The root of a server is an overlay, which cannot hold a mirror. This puts a directory on its real disk. */
export const onDisk = (dir: string): string =>
  `mountpoint -q ${dir} || { mkdir -p ${dir} /srv${dir}; cp -aT ${dir} /srv${dir}
    echo '/srv${dir} ${dir} none bind' >>/etc/fstab; mount ${dir}; }`;

/** With this setting, a start on a server waits while it has the file /run/hold. */
export const holding = `ExecStartPre=+/bin/sh -c 'while [ -e /run/hold ]; do touch /run/held; sleep 0.2; done'`;

export const killAgent = `kill -9 $(grep 'agent started' /var/log/holdfast/holdfast.log | tail -n 1 | sed -E 's/.*pid[^0-9]*([0-9]+).*/\\1/')`;

/** Runs the yearly jobs of a user as cron would, and returns what they print. */
export const jobsOn = (host: Host, user: string): Promise<string> =>
  sh(host, `crontab -u ${user} -l | sed -n 's/^@yearly //p' | runuser -u ${user} -- sh`);

export class ProtectWorld extends World {
  protect(words: string, n: number, host: Host = this.primary): Promise<string> {
    return said(host, `protect ${words} --vip 10.50.1.${n} --timing vm`);
  }

  get(place: string): Promise<string> {
    return sh(this.witness, `curl -fsS --noproxy '*' -m 5 http://${place}`);
  }

  untilServed(place: string, text: string, limitMs = 30_000): Promise<void> {
    return this.until(async () => assert.equal(await this.get(place), text), limitMs);
  }

  /** Starts a web server on both servers, whose file `v` contains the name of the server. */
  webServer(name: string, listen: number | string, ...settings: string[]): Promise<void> {
    const start = `ExecStart=/bin/busybox httpd -f -p ${listen} -h /var/lib/${name}`;
    return this.onBoth(`${unitFile(`${name}.service`, '[Service]', 'Type=exec', `StateDirectory=${name}`, start, ...settings)}
    ${onDisk(settings.includes('DynamicUser=yes') ? '/var/lib/private' : `/var/lib/${name}`)}
    systemctl enable --now ${name}; cp /etc/hostname /var/lib/${name}/v`);
  }

  async assertAsBefore(name: string, hosts = [this.primary, this.standby]): Promise<void> {
    for (const host of hosts) {
      assert.equal(await stateOf(host, name), 'enabled active', `${name} must run as before`);
      assert.equal(await sh(host, `cat /var/lib/${name}/v`), host.name);
      assert.equal(
        await sh(host, `ls /etc/holdfast/modules /var/lib/holdfast/protect | grep ${name}`, false),
        '',
      );
    }
  }

  /** Gives an order, and returns once a unit with the setting `holding` keeps it waiting. */
  async held(order: () => Promise<string>) {
    await sh(this.primary, 'rm -f /run/held; touch /run/hold');
    const output = order();
    await this.until(() => sh(this.primary, 'test -e /run/held'));
    return { output };
  }

  /** Starts Holdfast on a server that has just booted. */
  async rejoin(host: Host): Promise<void> {
    await sh(host, 'mount -a');
    await host.startAgent();
    await this.cluster.connected();
  }
}
