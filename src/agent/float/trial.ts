/** Tries the scripts of floating addresses on this server, while keepalived may still serve. */
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { TrackConfig } from '../../config/float-model.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { Prerequisite, Trial } from '../../contract/configuration.ts';
import type { LinkDevice } from '../../native/link.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { keepalivedUseText } from '../../machine/scripts/keepalived-use.ts';
import { endOf, failureOf, type ProgramPorts, settingOf, startTrack } from './programs.ts';
import type { examineScripts, Script } from '../../machine/scripts/script-faults.ts';

const examineMs = 20_000;
const runMs = 60_000;

const commandsOf = ({ float }: ModuleConfig): readonly TrackConfig[] =>
  float?.tracks.filter(({ kind }) => kind === 'exec') ?? [];

async function examine(config: ModuleConfig, ports: ProgramPorts, notifiers: readonly string[]) {
  const scripts: readonly Script[] = [
    ...commandsOf(config).map(({ target: command, user, weight }) => ({
      command,
      user,
      gates: weight === 0 ? virtualAddrsOf(config) : [],
    })),
    ...notifiers.map((command) => ({ command, user: null, gates: [] })),
  ];
  if (scripts.length === 0) return [];
  const isSecured = config.float?.scriptSecurity === true;
  const order = { scripts, isSecured, ...settingOf(config, ports) };
  return inSubprocess<typeof examineScripts>('scripts', order, examineMs);
}

const missing = (subject: string, text: string): Prerequisite => ({
  state: 'missing',
  text,
  command: '',
  subject,
});

/** Runs each check once, unless reading it has shown a fault. Notify scripts are only read. */
export async function tryFloat(
  config: ModuleConfig,
  ports: ProgramPorts,
  { notifiers }: Trial,
  devices: readonly Pick<LinkDevice, 'name' | 'up'>[],
): Promise<readonly Prerequisite[]> {
  const tracks = commandsOf(config);
  const found = (await examine(config, ports, notifiers)).map(async ({ faults }, at) => {
    const track = tracks[at];
    if (track === undefined) {
      const command = notifiers[at - tracks.length] ?? '';
      return faults.map((fault) => missing(command, `The notify script ${fault}`));
    }
    const isSafeToRun = faults.length === 0;
    const all = isSafeToRun ? await run(config, ports, track) : faults;
    return all.map((fault) => missing(track.target, `The check ${track.name} ${fault}`));
  });
  return [...(await Promise.all(found)).flat(), ...unusableDevices(config, devices)];
}

async function run(config: ModuleConfig, ports: ProgramPorts, track: TrackConfig) {
  const end = await endOf(startTrack(config, ports, track), Math.min(track.timeoutMs, runMs));
  const failure = failureOf(end);
  if (failure === null) return [];
  if (end?.exit === 126 || end?.exit === 127) {
    return [
      `cannot be executed: it needs an interpreter or a program that is missing or forbidden (${failure}).`,
    ];
  }
  const effect = track.weight === 0 ? 'cannot hold the address' : 'has a lower priority';
  return [`fails now (${failure}), so the server ${effect}. Make sure that this is intended.`];
}

function unusableDevices(
  { vip, float }: ModuleConfig,
  devices: readonly Pick<LinkDevice, 'name' | 'up'>[],
): readonly Prerequisite[] {
  const names = new Set([
    ...(vip?.interfaces.flatMap(({ cards }) => cards) ?? []),
    ...(float?.tracks.flatMap(({ kind, target }) => (kind === 'interface' ? target : [])) ?? []),
  ]);
  return [...names].flatMap((name) => {
    const device = devices.find((one) => one.name === name);
    const fault = device === undefined ? 'does not exist' : 'has no link';
    return device?.up
      ? []
      : missing(name, `The device ${name} ${fault}. Repair it, or correct its name.`);
  });
}

/** Returns a sentence for each check that reports a failure only by stopping keepalived. */
export async function ineffectiveTracks(
  config: ModuleConfig,
  ports: ProgramPorts,
): Promise<readonly string[]> {
  const tracks = commandsOf(config);
  return (await examine(config, ports, [])).flatMap(({ use }, at) =>
    use?.kind === 'stops' && !use.failsToo
      ? `The check ${tracks[at]?.name} ${keepalivedUseText(use)}`
      : [],
  );
}
