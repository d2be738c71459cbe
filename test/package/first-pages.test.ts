/**
 * Types the commands of the manual's first pages, in their order, on three bare servers. Each must succeed, and print
 * what its page shows, if that shows anything. The tutorial has a lab of its own in test/long/lab/tutorial.test.ts.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { firstPages, type Step, shows, stepsOf, tutorial } from '../support/house/manual.ts';
import { eventually } from '../support/lab/support.ts';
import { powerCut, Reader } from './first-pages-world.ts';
import { nextVersion, skip } from './servers.ts';

const patienceMs = 180_000;
const readOrders = "psql -h 10.50.1.1 -U shop -Atc 'SELECT item FROM orders'";

/** The servers share the clock of this machine, of which `doctor` warns unless it is synchronised. */
const hasOnlyClockWarnings = (output: string): boolean =>
  output.startsWith('HOLDFAST WARNING') && !/^ +WARNING(?!.*HF-DOCTOR-030)/m.test(output);

describe('a reader follows the first pages', { skip, timeout: 1_800_000 }, () => {
  let reader: Reader;
  /** Each page builds on those before it. */
  let isBroken = false;

  async function follow(where: string, { command, shown }: Step): Promise<void> {
    const fits = (output: string): boolean => shown === '' || shows(shown, output);
    let { code, output } = await reader.type(where, command);
    // The pages tell their reader to wait for a status, and to repeat nothing else.
    for (let left = / status\b/.test(command) ? 90 : 0; left > 0 && !fits(output); left--) {
      await delay(2000);
      ({ code, output } = await reader.type(where, command));
    }
    const transcript = `${where}# ${command}\n${output}`;
    assert.equal(hasOnlyClockWarnings(output) ? 0 : code, 0, transcript);
    assert.ok(fits(output), `${transcript}\nThe page shows:\n${shown}`);
  }

  async function untilPrinted(where: string, command: string, wanted: RegExp): Promise<void> {
    let output = '';
    const look = async (): Promise<true | null> => {
      ({ output } = await reader.type(where, command));
      return wanted.test(output) || delay(1000, null);
    };
    await eventually(`${wanted} from ${command}`, look, patienceMs).catch((cause: unknown) =>
      assert.fail(`${String(cause)}\n${output}`),
    );
  }

  async function untilServed(): Promise<void> {
    await untilPrinted('client', `PGCONNECT_TIMEOUT=2 ${readOrders}`, /^milk\n$/);
    await untilPrinted('client', 'curl -sS -m 2 http://10.50.1.2/', /^s[12]\n$/);
  }

  async function untilProtected(): Promise<void> {
    for (const module of ['db', 'web']) {
      await untilPrinted('s1', `holdfast status ${module}`, new RegExp(`${module} is protected`));
    }
  }

  /** What must hold at the end of a page, and what the next one needs. */
  const afterPage: Readonly<Record<string, () => Promise<void>>> = {
    'docs/operate/protect.md': async () => {
      await untilPrinted('client', 'curl -sS -m 2 http://10.50.0.1:9090/-/healthy', /Healthy/);
      await untilProtected();
    },
    'docs/operate/go-live.md': async () => assert.match(reader.messages, /this is a test/),
    'docs/operate/protection.md': async () => {
      assert.match(reader.messages, /Critical: s1 /);
      await untilProtected();
      await reader.copyPackages(nextVersion);
    },
    'docs/operate/update.md': async () => {
      await untilServed();
      await untilProtected();
      for (const name of ['s1', 's2']) {
        assert.equal(await reader.server(name).sh('holdfast --version'), nextVersion);
      }
    },
  };

  before(async () => {
    reader = await Reader.up();
    await reader.prepare();
  });
  after(() => reader?.down());

  for (const page of firstPages.filter((page) => page !== tutorial)) {
    test(page, async () => {
      assert.ok(!isBroken, 'an earlier page has failed');
      isBroken = true;
      for (const step of stepsOf(page)) {
        for (const where of step.where === 'both' ? ['s1', 's2'] : [step.where]) {
          await follow(where, step);
        }
        if (step.command === powerCut) await untilServed();
      }
      await afterPage[page]?.();
      isBroken = false;
    });
  }
});
