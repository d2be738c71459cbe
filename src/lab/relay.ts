import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { bridgeOf, switchOf } from './build.ts';
import { isRelay, meets } from './faults.ts';
import { joinName, portName, relayName } from './plan.ts';
import type { EndState, LabState } from './state.ts';
import {
  firstLine,
  inNet,
  isAlive,
  type ProcessId,
  processId,
  runTool,
  signal,
  spawnIn,
  textOf,
  toolPath,
  until,
} from './tool.ts';

const relayFile = (state: LabState, end: EndState, lan: number) =>
  join(state.dir, `relay-${portName(end, lan)}`);

/**
 * Returns the settings of the relay, one line for frames from the host and one for frames to the
 * host. Returns null if no relay is needed.
 */
function settings(state: LabState, end: EndState, lan: number): string | null {
  const faults = state.faults
    .filter(isRelay)
    .filter((fault) => fault.host === end.name && fault.lan === lan);
  if (faults.length === 0) return null;
  const line = (direction: 'out' | 'in') => {
    const mine = faults.filter((fault) => meets(fault, direction));
    const sum = (pick: (fault: (typeof mine)[number]) => number) =>
      mine.reduce((total, fault) => total + pick(fault), 0);
    const delayUs = Math.round(sum((fault) => fault.delayMs) * 1000);
    const jitterUs = Math.round(sum((fault) => fault.jitterMs) * 1000);
    const duplicatePpm = Math.round(sum((fault) => fault.duplicatePercent) * 10_000);
    return `${delayUs} ${jitterUs} ${duplicatePpm}\n`;
  };
  return line('out') + line('in');
}

/**
 * Inserts a relay into a cable, reconfigures it or removes it, according to the faults. The path is
 * then host == port  ~relay~  r-port == j-port in the bridge.
 */
export async function applyRelay(state: LabState, end: EndState, lan: number): Promise<void> {
  const port = portName(end, lan);
  const wanted = settings(state, end, lan);
  const running = state.relays[port];
  if (wanted === null || end.process === null) {
    if (running !== undefined) await remove(state, end, lan, running);
    delete state.relays[port];
    return;
  }
  writeFileSync(relayFile(state, end, lan), wanted);
  if (running !== undefined && signal(running, 'SIGHUP')) return;
  state.relays[port] = await insert(state, end, lan);
}

const changeLinks = (state: LabState, lines: readonly string[]) =>
  inNet('relay', switchOf(state), ['ip', '-batch', '-'], lines.join('\n'));

/**
 * The cable is rerouted only once the relay runs. On a busy machine, starting it takes longer
 * than servers wait for a heartbeat.
 */
async function insert(state: LabState, end: EndState, lan: number): Promise<ProcessId> {
  const [port, outer, inner] = [portName(end, lan), relayName(end, lan), joinName(end, lan)];
  await changeLinks(state, [
    `link add ${outer} type veth peer name ${inner}`,
    `link set ${outer} up`,
    `link set ${inner} up`,
  ]);
  await runTool('offloads', ['device', switchOf(state), 'offloads-off', outer, inner]);
  const relay = await startRelay(state, relayFile(state, end, lan), port, outer);
  await changeLinks(state, [
    `link set ${port} nomaster`,
    `link set ${inner} master ${bridgeOf(state, end, lan)}`,
  ]);
  return relay;
}

/**
 * Runs the relay in the namespaces of the switch, so that it ends with the lab, whichever process
 * started it.
 */
async function startRelay(
  state: LabState,
  file: string,
  port: string,
  outer: string,
): Promise<ProcessId> {
  const argv = [toolPath(), 'relay', file, port, outer];
  const { child, pid } = spawnIn(switchOf(state), argv, { detach: true, stdio: 'pipe' });
  const errors = textOf(child.stderr);
  const ready = await firstLine(child.stdout);
  const process = processId(await pid);
  child.stdout?.destroy();
  child.stderr?.destroy();
  if (ready !== 'ready' || process === null) {
    throw new HoldfastError('HF-LAB-006', {
      step: 'relay',
      reason: errors() || 'it ended at once',
    });
  }
  return process;
}

async function remove(
  state: LabState,
  end: EndState,
  lan: number,
  running: ProcessId,
): Promise<void> {
  if (end.process !== null) {
    await changeLinks(state, [
      `link set ${joinName(end, lan)} nomaster`,
      `link set ${portName(end, lan)} master ${bridgeOf(state, end, lan)}`,
    ]);
  }
  signal(running, 'SIGKILL');
  await until(() => !isAlive(running), 5000);
  await changeLinks(state, [`link del ${relayName(end, lan)}`]);
}
