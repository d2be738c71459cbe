/** Finds what a further order adds to a module. This touches disks, and so runs in a process of its own. */
import { isWithin } from '../machine/places.ts';
import type { Preset } from '../presets/preset.ts';
import { guestsOf, withAttachments } from './attachments.ts';
import { unique } from './commands.ts';
import { meantBy } from './directories.ts';
import { type Application, discover, type DiscoveryOrder } from './discover.ts';

/** A module as it is. */
export interface Present {
  readonly name: string;
  readonly mode: 'mirror' | 'farm';
  readonly units: readonly string[];
  readonly users: readonly string[];
  readonly dirs: readonly string[];
  readonly ignored: readonly string[];
  readonly presets: readonly Preset[];
  readonly seeksName: boolean;
}

/**
 * Returns an application that consists of only the new units, directories and presets. Its
 * attachments are those of the whole module. `order.units` are the further units.
 */
export async function findAdditions({
  order,
  services,
  present,
}: DiscoveryOrder & { readonly present: Present }) {
  const { name: module, mode } = present;
  const ignore = [...present.ignored, ...(order.ignore ?? [])];
  const { dirs, vips } = order;
  const look = async (units: readonly string[]): Promise<Application> => {
    const farm = mode === 'farm';
    const app = await discover({ order: { units, dirs, ignore, vips, farm }, services });
    // A risk may name a link, so the paths also count as they were given.
    const resolved = present.ignored.map(meantBy);
    const more = app.ignored.filter((path) => !resolved.includes(path));
    return { ...app, ignored: unique([...ignore, ...more]) };
  };
  const named = await look(order.units);
  // Whoever only leaves something out or changes the port expects no restart.
  if (
    (order.ignore?.length || order.port !== undefined) &&
    !dirs?.length &&
    order.units.length === 0
  )
    return { app: named, guests: [] };
  const places = [...present.dirs, ...named.directories.map(({ path }) => path)];
  const guests = await guestsOf([...present.units, ...named.units], places, named.ignored);
  const found = guests.length === 0 ? named : await look([...order.units, ...guests]);
  const directories = found.directories.filter(({ path }) => !isWithin(path, present.dirs));
  const presets = found.presets.filter((one) =>
    present.presets.every(({ name }) => name !== one.name),
  );
  const whole = await withAttachments(
    {
      ...found,
      presets: [...present.presets, ...presets],
      units: unique([...present.units, ...found.units]),
      users: unique([...present.users, ...found.users]),
      directories: [
        ...present.dirs.map((path) => ({ path, given: path, source: '' })),
        ...directories,
      ],
    },
    services,
    present.seeksName || named.hasUnknown,
    module,
  );
  const isNew = (unit: string): boolean => !present.units.includes(unit);
  const app: Application = {
    ...{ ...whole, presets, directories },
    units: whole.units.filter(isNew),
    onDemand: whole.onDemand.filter(isNew),
    tenants: whole.tenants.filter(({ unit }) => isNew(unit)),
  };
  return { app, guests: found.units.filter((unit) => isNew(unit) && !named.units.includes(unit)) };
}
