/** The three commands of a guest's unit: its start, its main process and its stop. */
import { existsSync, statSync, watch } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { exchange } from '../client/client.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { paths } from '../system/paths.ts';
import { define, isActive, recordDefinition, undefine } from './definition.ts';
import { filesOf, readDomain } from './domain.ts';
import { isStopped } from './health.ts';
import { unreplicated } from './images.ts';
import { libvirtFilesOf } from './names.ts';
import { GuestNetwork } from './network.ts';
import { Permit } from './permit.ts';
import { destroy, disksOf, save, shutDown, startPaused } from './power.ts';
import { bootInSandbox } from './rehearsal.ts';
import { GuestStore } from './store.ts';
import { failureOf, runningXml, stateOf, virsh } from './virsh.ts';

const lookMs = 1000;
/** Clients wait while the lease has not begun, so its beginning is noticed sooner. */
const eagerMs = 20;
/** Changes come in bursts, and the standby must have applied them before it is inspected. */
const settleMs = 3000;
/** A few attempts fail whenever the guest is just ending. */
const failuresTold = 10;

const say = (text: string): void => void process.stdout.write(`${text}\n`);

export async function startGuest(guest: string): Promise<void> {
  const { module, folder, isRehearsal } = new Permit(guest).terms();
  const store = new GuestStore(folder);
  if (isRehearsal) return bootInSandbox(guest, store);
  const network = new GuestNetwork(guest, module);
  try {
    for (const why of await define(guest, store)) say(`libvirt has refused a snapshot: ${why}`);
    say(await startPaused(guest, store));
  } catch (error) {
    const values = { guest, file: store.definitionFile, reason: messageOf(error).trim() };
    throw new HoldfastError('HF-GUEST-006', values, null, error);
  }
  // The guest must not run for a moment without its guard.
  await network.guardCards();
  await virsh('resume', '--domain', guest);
}

/** Announces the guest whenever the lease begins, and tells the health check about it. */
async function followLease(guest: string, network: GuestNetwork, store: GuestStore) {
  const permit = new Permit(guest);
  for (;;) {
    permit.unmark('leased');
    while (!network.isLeased) await delay(eagerMs);
    await network.announce();
    permit.mark('leased');
    if (existsSync(store.claimedFile)) {
      // The guest's clock has stood still since it was saved.
      await failureOf(virsh('domtime', '--domain', guest, '--now'));
      await failureOf(rm(store.claimedFile, { force: true }));
    }
    while (network.isLeased) await delay(lookMs);
  }
}

/** Returns a function that has the module inspected soon, if the verdict may have changed. */
function inspector(guest: string, store: GuestStore): () => Promise<void> {
  const permit = new Permit(guest);
  const path = `/api/v1/modules/${permit.terms().module}/inspect`;
  const inspect = () =>
    exchange({ socketPath: paths().agentSocket }, { method: 'POST', path, timeoutMs: 120_000 });
  let known: string | undefined;
  let timer: NodeJS.Timeout | undefined;
  return async () => {
    const { running, snapshots } = await store.details();
    const facts = [
      await store.definition(),
      filesOf(readDomain(running)),
      snapshots.length,
      isStopped(await stateOf(guest)),
      permit.has('silent'),
    ].join();
    if (facts !== (known ?? facts)) {
      clearTimeout(timer);
      timer = setTimeout(() => void failureOf(inspect()), settleMs);
    }
    known = facts;
  };
}

/** Follows what an administrator does with virsh: guards new cards, and replicates the definition. */
async function followChanges(guest: string, network: GuestNetwork, store: GuestStore) {
  const { definition, status, snapshots } = libvirtFilesOf(guest);
  const timeOf = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  let wake = (): void => undefined;
  for (const file of [definition, status]) watch(dirname(file), () => wake());
  const permit = new Permit(guest);
  const inspectIfChanged = inspector(guest, store);
  let [seen, failures] = ['', 0];
  for (;;) {
    const woken = new Promise<void>((resolve) => {
      wake = resolve;
    });
    try {
      const times = [...[definition, status, snapshots].map(timeOf), permit.has('silent')].join();
      if (times === seen) network.lookAfter();
      else {
        await Promise.all([network.guardCards(), recordDefinition(guest, store)]);
        await inspectIfChanged();
      }
      [seen, failures] = [times, 0];
    } catch (error) {
      seen = '';
      if (++failures === failuresTold)
        say(`This keeps failing, and is tried again: ${messageOf(error)}`);
    }
    await Promise.race([woken, delay(lookMs)]);
  }
}

/** Runs until the unit stops. Whether the guest works is left to the module's health gate. */
export async function attendGuest(guest: string): Promise<void> {
  const { module, folder, isRehearsal } = new Permit(guest).terms();
  while (isRehearsal) await delay(60_000);
  const parts = [guest, new GuestNetwork(guest, module), new GuestStore(folder)] as const;
  await Promise.all([followLease(...parts), followChanges(...parts)]);
}

async function endGuest(guest: string, permit: Permit, store: GuestStore): Promise<void> {
  if (!isActive(guest) || permit.has('hung')) return destroy(guest);
  if (!permit.has('boot')) {
    const [outside] = await unreplicated(guest, disksOf(readDomain(await runningXml(guest))));
    const why = outside === undefined ? await save(guest, store) : `${outside} is not replicated`;
    if (why === null) return say(`The memory of ${guest} is saved.`);
    say(`${guest} is shut down, because its memory cannot be saved: ${why}`);
  }
  await shutDown(guest);
}

export async function stopGuest(guest: string): Promise<void> {
  const permit = new Permit(guest);
  const { folder, isRehearsal } = permit.terms();
  if (isRehearsal || permit.has('kill')) return destroy(guest);
  const store = new GuestStore(folder);
  await recordDefinition(guest, store).catch((error: unknown) => say(messageOf(error)));
  await endGuest(guest, permit, store);
  // When the server shuts down, libvirt is gone by the time that the module's script would do this.
  await undefine(guest, store);
}
