/** Runs `inspect` of presets against the real applications on one server, and checks what it prints. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Lab } from '../../../src/lab/lab.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { sh } from '../lab/spoiled/world.ts';
import { lacksForSystemd, type Package, type System, SystemdHost } from '../lab/systemd-host.ts';

export interface Situation {
  /** A shell script. Its changes stay for the situations that follow. */
  readonly given?: string;
  /** Variables that differ from those of a plan on the server with the data, as `NAME=VALUE …`. */
  readonly env?: string;
  /** All directories that must be reported. */
  readonly data?: readonly string[];
  /** Matches the lines `missing`, `risk` and `unsynced`. Without it, there must be none. */
  readonly problem?: RegExp;
  /** Matches the whole output. */
  readonly prints?: RegExp;
}

export interface Subject {
  readonly packages: readonly Package[];
  /** The value of SERVICES. */
  readonly units: string;
  readonly situations: Readonly<Record<string, Situation>>;
}

export const onPrimary = 'HOLDFAST_ACTION=inspect HOLDFAST_STATE=PRIM';
export const onSecondary = 'HOLDFAST_ACTION=inspect HOLDFAST_STATE=SECOND';

function assertFindings(output: string, { data, problem = /^$/, prints = /./ }: Situation): void {
  const problems = output.match(/^(missing|risk|unsynced) .*/gm) ?? [];
  assert.match(problems.join('\n'), problem);
  assert.match(output, prints);
  if (data !== undefined) assert.deepEqual(new Set(output.match(/(?<=^data ).*/gm)), new Set(data));
}

/** Defines a suite with a fresh server for each subject, whose name begins with that of its preset. */
export function findings(
  subjects: Readonly<Record<string, Subject>>,
  system: System = SystemdHost,
): void {
  for (const [name, { packages, units, situations }] of Object.entries(subjects)) {
    describe(`the preset ${name}`, { skip: lacksForSystemd(...packages), timeout: 300_000 }, () => {
      let lab: Lab;
      let host: SystemdHost;
      before(async () => {
        lab = await Lab.up({ hosts: 1, clients: 0 });
        host = await system.boot(lab.host('s1'));
        await sh(host, 'echo "127.0.1.1 $(hostname)" >>/etc/hosts');
      });
      after(async () => {
        await host?.stop();
        await lab?.down();
      });
      for (const [title, situation] of Object.entries(situations)) {
        test(title, async () => {
          const { given = '', env = '' } = situation;
          const variables = `export SAFEUSERBIN=${packageRoot} SERVICES='${units}' \
            PRESET=${packageRoot}/presets/${name.split('-')[0]} \
            HOLDFAST_ACTION=protect HOLDFAST_STATE=ALONE ${env}`;
          await sh(host, `${variables}; systemctl reset-failed; ${given}`);
          assertFindings(await sh(host, `${variables}; $PRESET/inspect`), situation);
        });
      }
    });
  }
}
