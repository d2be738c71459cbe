/** A mirror on two servers with a real systemd, whose root directories a test may damage, and a witness that is also the client. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { exchange } from '../../../../src/client/client.ts';
import type { DoctorReport } from '../../../../src/contract/doctor.ts';
import type { Protection } from '../../../../src/contract/protection.ts';
import { LabCluster, setMacros } from '../../../../src/lab/cluster.ts';
import type { Host } from '../../../../src/lab/host.ts';
import { Lab } from '../../../../src/lab/lab.ts';
import { packageRoot } from '../../../../src/system/version.ts';
import { type System, SystemdHost } from '../systemd-host.ts';

export const dir = '/srv/disk/db';
export const moduleFolder = '/etc/holdfast/modules/db';
export const psql = 'PGCONNECT_TIMEOUT=5 psql -h 10.50.1.1 -U postgres -XAtqc';
export const runWitness =
  'setsid holdfast witness run >/dev/null 2>&1 </dev/null & echo $! >/run/witness.pid';

/** The scripts that prepare each server and the first primary, store the number $N on the primary, and read it as a client. */
const applications = {
  postgresql: {
    prepare: 'cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/de_DE.utf8',
    fill: `echo 'host all all 10.0.0.0/8 trust' >>${dir}/data/pg_hba.conf
      runuser -u postgres -- psql -c 'CREATE TABLE t AS SELECT 0 v' -c 'SELECT pg_reload_conf()'`,
    write: `runuser -u postgres -- psql -p 5432 -c "UPDATE t SET v = $N"`,
    read: `${psql} 'SELECT v FROM t'`,
  },
  mirror: {
    prepare: `useradd -u 4000 shop; ln -s /usr/bin/python3 /usr/local/bin/shop
      printf '%s\\n' [Service] User=shop 'ExecStart=/usr/local/bin/shop -m http.server -d ${dir} 8080' \\
        [Install] WantedBy=multi-user.target >/etc/systemd/system/shop.service`,
    fill: 'true',
    write: `echo $N >${dir}/v; sync ${dir}/v`,
    read: `curl -fs --noproxy '*' -m 5 http://10.50.1.1:8080/v`,
  },
};
export type Template = keyof typeof applications;

const inspect = `<inspect><compare path=" /etc/shop/ "/>
  <ignore path="/etc/shop/hostname"/><ignore path="/srv/scratch"/></inspect>`;

export async function sh(host: Host, script: string, check = true): Promise<string> {
  const argv = ['sh', '-ec', `PATH=${packageRoot}/bin:$PATH; cd /; ${script}`];
  return (await host.exec(argv, { check, timeoutMs: 120_000 })).stdout.trim();
}

export class World {
  lab!: Lab;
  cluster!: LabCluster;
  primary!: SystemdHost;
  standby!: SystemdHost;
  witness!: Host;
  #template: Template = 'postgresql';
  #stored = 0;

  /** Builds the cluster, without a module. Further hosts stay outside it. With `front`, it also uses the clients' network. */
  async up({
    hosts = 3,
    front = false,
    clients = 0,
    system = SystemdHost as System,
  } = {}): Promise<void> {
    const lab = (this.lab = await Lab.up({ hosts, lans: 2, clients }));
    const s1 = (this.primary = await system.boot(lab.host('s1')));
    const s2 = (this.standby = await system.boot(lab.host('s2')));
    this.witness = lab.host('s3');
    const token = async () => /hf1\.\S+/.exec(await sh(s1, 'holdfast cluster token'))?.[0];
    const first = s1.address(front ? 0 : 1);
    const lans = `${front ? `--lan front=${first} ` : ''}--lan net1=10.51.0.1`;
    await sh(s1, `holdfast cluster init --node s1 ${lans}`);
    await s1.startAgent();
    await sh(s2, `holdfast cluster join ${first} --token ${await token()} --node s2`);
    await s2.startAgent();
    this.cluster = LabCluster.of(lab, [s1, s2]);
    await this.cluster.connected();
    const join = `holdfast witness join 10.51.0.1 --token ${await token()} --name w1`;
    await sh(this.witness, `${join}; ${runWitness}`);
    await sh(
      s1,
      `holdfast cluster config | sed 's|</lans>|&<arbiter type="witness" name="w1" addr="10.51.0.3"/>|' >/run/cluster.xml
      holdfast cluster config /run/cluster.xml`,
    );
  }

  async down(): Promise<void> {
    await this.primary?.stop();
    await this.standby?.stop();
    await this.lab?.down();
  }

  /** Installs and starts a ready-made module, and waits until it is protected. */
  async start(name: string, template: string, macros: Record<string, string>): Promise<void> {
    const { DIR } = macros;
    if (DIR !== undefined) await this.onBoth(`mkdir -p ${DIR}`);
    await this.cluster.install(name, `modules/${template}`, (xml) =>
      setMacros(xml, macros)
        .replace('timing="default"', 'timing="vm"')
        .replace('</service>', `${inspect}$&`),
    );
    await sh(this.primary, `holdfast start ${name} -H s1,s2`, false);
    if (DIR !== undefined) await sh(this.primary, `holdfast prim ${name}`, false);
    await this.untilProtected(name);
  }

  /** Starts the mirror `db`. */
  async serve(template: Template): Promise<void> {
    this.#template = template;
    const { prepare, fill } = applications[template];
    await this.onBoth(`mkdir /etc/shop; echo 'password = hunter2' >/etc/shop/main.cf; ${prepare}`);
    const own = template === 'mirror' ? { SERVICES: 'shop', PORT: '8080' } : {};
    await this.start('db', template, { VIP: this.lab.vip(1), DIR: dir, ...own });
    await sh(this.primary, fill);
  }

  async onBoth(script: string): Promise<void> {
    await Promise.all([sh(this.primary, script), sh(this.standby, script)]);
  }

  /** Repeats an assertion until it holds. */
  async until(holds: () => Promise<unknown>, limitMs = 90_000): Promise<void> {
    const endMs = performance.now() + limitMs;
    for (;;) {
      try {
        await holds();
        return;
      } catch (cause) {
        if (performance.now() < endMs) await sleep(500);
        else throw new Error(`${String(cause)}\n${await this.cluster.story()}`, { cause });
      }
    }
  }

  /** Returns the verdict in the status of the primary. Asking for it starts no inspection. */
  async shown(module = 'db'): Promise<Protection> {
    const { protection } = await this.cluster.client(this.primary).module(module);
    assert.ok(protection);
    return protection;
  }

  async doctor(): Promise<DoctorReport> {
    return JSON.parse(await sh(this.primary, 'holdfast doctor db --json', false)) as DoctorReport;
  }

  /** Inspects both servers, and returns the sentences of all risks. */
  async inspected(module = 'db'): Promise<string> {
    const call = {
      method: 'POST',
      path: `/api/v1/modules/${module}/inspect`,
      timeoutMs: 90_000,
    } as const;
    const answer = await exchange({ socketPath: this.primary.agentSocket }, call);
    return textsOf((JSON.parse(answer.toString()) as Protection).risks);
  }

  untilProtected(module = 'db'): Promise<void> {
    return this.until(async () => {
      assert.equal(await this.inspected(module), '');
      assert.equal((await this.shown(module)).verdict, 'protected');
    });
  }

  /** Waits until the files of the secondary show all that the primary has written. */
  async untilApplied(): Promise<void> {
    const mark = String(performance.now());
    await sh(this.primary, `echo ${mark} >${dir}/mark`);
    await this.until(async () => assert.equal(await sh(this.standby, `cat ${dir}/mark`), mark));
  }

  /** Stores a new number, pulls the power of the primary, and asserts that a client gets that number again. */
  async survivesPowerCut(): Promise<void> {
    const { write, read } = applications[this.#template];
    await sh(this.primary, `N=${++this.#stored}; ${write}`);
    await this.primary.power();
    [this.primary, this.standby] = [this.standby, this.primary];
    await this.until(() => sh(this.witness, read));
    assert.equal(await sh(this.witness, read), String(this.#stored));
  }

  async bootStandby(): Promise<void> {
    await this.standby.boot();
    await this.standby.startAgent();
    await this.untilProtected();
  }
}

export const textsOf = (all: readonly { readonly text: string }[]): string =>
  all.map(({ text }) => text).join('\n');
