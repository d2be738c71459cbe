/** A server with systemd on which Holdfast watches services as their packages ship them. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AgentClient, connectAgent } from '../../../../src/client/client.ts';
import { parseClusterConfig } from '../../../../src/config/cluster.ts';
import type { ModuleConfig } from '../../../../src/config/model.ts';
import { parseModuleConfig } from '../../../../src/config/module.ts';
import { packageRoot } from '../../../../src/system/version.ts';
import { SystemdHost } from '../systemd-host.ts';
import type { Service } from './services.ts';

/** The steps of README.md, with the checkout in place of /opt/holdfast. */
const install = `
set -e
[ /usr/bin/node -ef ${process.execPath} ] || ln -sf ${process.execPath} /usr/bin/node
[ -e /opt/holdfast ] || ln -s ${packageRoot} /opt/holdfast
ln -sf /opt/holdfast/bin/holdfast /usr/local/bin/holdfast
cp /opt/holdfast/packaging/holdfast.service /etc/systemd/system/
systemctl daemon-reload
`;

/**
 * Puts a directory on a disk of its own: a FUSE file system that can be stopped, on one in memory that can be filled.
 */
const ownDisk = (name: string, directory: string): string => `
set -e
disk=/run/disks/${name}
mkdir -p $disk
mount -t tmpfs -o size=256m tmpfs $disk
cp -a ${directory}/. $disk
chown --reference=${directory} $disk
chmod --reference=${directory} $disk
bindfs -o allow_other,nonempty $disk ${directory}
`;

const userconfig = (module: string): string =>
  `/etc/holdfast/modules/${module}/conf/userconfig.xml`;

const furtherChecks = (name: string, directory: string): string => `
  <disk ident="${name}" dir="${directory}" interval="5s" timeout="10s"/>
  <filesystem ident="${name}" dir="${directory}" interval="5s"/>
  <intf ident="eth0" name="eth0"/>`;

export class Watched {
  readonly server: SystemdHost;
  readonly client: AgentClient;

  private constructor(server: SystemdHost) {
    this.server = server;
    this.client = connectAgent({ socketPath: server.agentSocket });
  }

  static async boot(services: readonly Service[]): Promise<Watched> {
    const server = await SystemdHost.alone();
    try {
      await server.exec(['sh', '-c', install]);
      const world = new Watched(server);
      for (const service of services) await world.watch(service);
      return world;
    } catch (error) {
      await server.down();
      throw error;
    }
  }

  /** Starts a service and lets Holdfast watch it, with more checks than `holdfast watch` finds by itself. */
  private async watch(service: Service): Promise<void> {
    const { name, unit, prepare, directory } = service;
    await this.sh(prepare);
    await this.sh(ownDisk(name, directory));
    await this.sh(`systemctl start ${unit}`);
    await this.sh(`holdfast watch ${unit} -m ${name}`);
    const found = this.server.readFile(userconfig(name));
    const xml = found.replace('</check>', `${furtherChecks(name, directory)}</check>`);
    await this.client.applyConfig(name, xml);
    await this.until(`${name} to answer`, () => this.isWell(service));
  }

  async sh(script: string): Promise<string> {
    return (await this.server.exec(['bash', '-c', script])).stdout;
  }

  async succeeds(script: string): Promise<boolean> {
    return (await this.server.exec(['bash', '-c', script], { check: false })).code === 0;
  }

  /** Returns the configuration of a module that is in force. */
  async config(name: string): Promise<ModuleConfig> {
    const { server } = this;
    const cluster = parseClusterConfig(server.readFile('/etc/holdfast/cluster.xml'), {}).config;
    assert.ok(cluster !== null);
    const { config } = parseModuleConfig(server.readFile(userconfig(name)), { name, cluster });
    assert.ok(config !== null);
    return config;
  }

  /** Returns whether a module is Ready and clients of its service get answers. */
  async isWell({ name, ask }: Service): Promise<boolean> {
    const { readiness } = await this.client.module(name);
    return readiness === 'Ready' && (await this.succeeds(ask));
  }

  async until(what: string, isDone: () => Promise<boolean>, waitMs = 60_000): Promise<void> {
    const end = performance.now() + waitMs;
    while (!(await isDone())) {
      if (performance.now() > end) throw new Error(`waited ${waitMs} ms for ${what}`);
      await sleep(100);
    }
  }

  down(): Promise<void> {
    return this.server.down();
  }
}
