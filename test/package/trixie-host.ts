/** A server with Debian 13 and the applications of all presets. It runs Holdfast from this checkout. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '../../src/lab/host.ts';
import { type Root, SystemdHost } from '../support/lab/systemd-host.ts';
import { roots } from './roots.ts';

export const trixieApplications = join(roots, 'trixie-applications');

export class TrixieHost extends SystemdHost {
  static override boot(host: Host): Promise<TrixieHost> {
    assert.ok(existsSync(trixieApplications), 'run these tests with `npm run test:package`');
    return new TrixieHost(host).firstBoot();
  }

  protected override root(): Root {
    return { ...super.root(), lower: trixieApplications };
  }
}
