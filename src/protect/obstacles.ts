/** Judges the surveys of the servers: what forbids protecting an application, and what merely differs. */
import { traitText } from '../core/protection/traits.ts';
import { bytesText } from '../config/values.ts';
import { nameOf } from '../core/checks/services.ts';
import { HoldfastError } from '../errors.ts';
import { sentenceOf } from '../messages/wording.ts';
import type { Application } from './discover.ts';
import type { ServerSurvey } from './local-server.ts';
import { isWildcard, portText } from './ports.ts';

const namedMax = 5;

/** `sync` settles the accounts, unless the server is too old for it. */
function accountObstacles(
  here: ServerSurvey,
  { node, accounts }: ServerSurvey,
  kind: 'user' | 'group',
): HoldfastError[] {
  return here.accounts[kind]
    .filter(({ name }) => here.owners[kind].includes(name))
    .flatMap(({ name, number }): HoldfastError[] => {
      const other = accounts[kind].find((one) => one.name === name)?.number;
      if (other === undefined) return [new HoldfastError('HF-PROTECT-017', { kind, name, node })];
      return other === number
        ? []
        : [new HoldfastError('HF-PROTECT-009', { kind, name, number, other, node })];
    });
}

export function placeObstacles(
  app: Pick<Application, 'directories'>,
  here: Pick<ServerSurvey, 'places' | 'contents'>,
  { node, places }: Pick<ServerSurvey, 'node' | 'places'>,
): HoldfastError[] {
  return app.directories.flatMap(({ path, given }, at): HoldfastError[] => {
    const { real = path, freeBytes = 0 } = places[at] ?? {};
    const bytes = here.places[at]?.bytes ?? 0;
    if (real !== path)
      return [new HoldfastError('HF-PROTECT-012', { dir: given, path, other: real, node })];
    const sizes = { needed: bytesText(bytes), free: bytesText(freeBytes) };
    const code = here.contents?.[at]?.isMeasured === false ? 'HF-PROTECT-019' : 'HF-PROTECT-013';
    return bytes > freeBytes ? [new HoldfastError(code, { dir: path, node, ...sizes })] : [];
  });
}

function portObstacles(app: Application, { node, services, names }: ServerSurvey): HoldfastError[] {
  // The processes of a container do not belong to its unit.
  if (app.hasOutsiders === true) return [];
  const wanted = app.ports.filter(({ addrs }) => addrs.some(isWildcard)).map(portText);
  return services
    .filter(({ unit }) => !names.includes(unit ?? ''))
    .flatMap((one) =>
      one.ports
        .filter(({ protocol }) => protocol === 'tcp')
        .map(portText)
        .filter((port) => wanted.includes(port))
        .map((port) => new HoldfastError('HF-PROTECT-014', { program: nameOf(one), port, node })),
    );
}

/** `here` is the server with the data, and `there` any server of the module. */
export function obstaclesOn(
  app: Application,
  here: ServerSurvey,
  there: ServerSurvey,
): HoldfastError[] {
  const { node, unusable, problems, missing, lacks, names } = there;
  // Without the package, everything else is missing too.
  if (unusable.length > 0)
    return unusable.map((one) => new HoldfastError('HF-PROTECT-001', { ...one, node }));
  const rivals = there.modules.flatMap(({ name, units, isWatch }) => {
    const unit = units.find((one) => names.includes(one));
    return unit === undefined || isWatch
      ? []
      : [new HoldfastError('HF-PROTECT-011', { unit, module: name, node })];
  });
  const own = [
    ...rivals,
    ...problems.map((one) => new HoldfastError('HF-PROTECT-010', { ...one, node })),
  ];
  if (there === here) return own;
  const found = [
    ...own,
    ...missing.map((path) => new HoldfastError('HF-PROTECT-015', { path, node })),
    ...accountObstacles(here, there, 'group'),
    ...accountObstacles(here, there, 'user'),
    ...placeObstacles(app, here, there),
    ...portObstacles(app, there),
  ];
  if (found.length > 0) return found;
  const remedy = 'Install the application there as on this server.';
  return lacks.map(
    (lack) => new HoldfastError('HF-PROTECT-010', { node, problem: sentenceOf(lack), remedy }),
  );
}

/** Returns a note if a server that is too old for `sync` has other units or another configuration. */
export function differences(here: ServerSurvey, there: ServerSurvey): string[] {
  const valueOn = ({ traits }: ServerSurvey, name: string) =>
    traits.find((one) => one.name === name)?.value;
  const all = new Map([...here.traits, ...there.traits].map((one) => [one.name, one]));
  const names = [...all.values()]
    .filter(({ name }) => valueOn(here, name) !== valueOn(there, name))
    .map(traitText);
  if (names.length === 0 || there.unusable.length > 0) return [];
  const more = names.length > namedMax ? ` and ${names.length - namedMax} more` : '';
  return [
    `${there.node} differs in ${names.slice(0, namedMax).join(', ')}${more}. The module is at risk until you update Holdfast there and run \`holdfast sync\`.`,
  ];
}

/** Returns a note for each check that remains open, because a directory has too many files. */
export function doubts(
  { contents = [] }: Pick<ServerSurvey, 'contents'>,
  { node, places }: Pick<ServerSurvey, 'node' | 'places'>,
): string[] {
  const notes = [];
  for (const [at, { path, bytes, isMeasured, isSearched }] of contents.entries()) {
    const { freeBytes = 0 } = places[at] ?? {};
    if (!isMeasured) {
      const sizes = `It holds at most ${bytesText(bytes)}, and ${node} has ${bytesText(freeBytes)} free.`;
      notes.push(`${path} could not be measured in time. ${sizes}`);
    }
    if (!isSearched) {
      const advice = `Check that all of them have the same numbers on ${node}.`;
      notes.push(`${path} has too many files to find every owner. ${advice}`);
    }
  }
  return notes;
}
