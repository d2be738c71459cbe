/** Times, sizes and counts as people read them. */

/** Returns a duration such as `0.8 s`, `42 s`, `5 min` or `3 h`. */
export function duration(ms: number): string {
  if (ms < 1000) return ms < 1 ? '0 s' : `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${(ms / 1000).toFixed(1)} s`;
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 2 * 3600_000) return `${Math.round(ms / 60_000)} min`;
  if (ms < 48 * 3600_000) return `${Math.round(ms / 3600_000)} h`;
  return `${Math.round(ms / (24 * 3600_000))} days`;
}

export function bytes(count: number): string {
  const units = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB'];
  let value = count;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit += 1;
  }
  if (count === 1) return '1 byte';
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${units[unit] ?? ''}`;
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Returns `a`, `a and b`, `a, b and c`, or with more than `most` items `a, b and 9 others`. */
export function list(items: readonly string[], most = 4): string {
  if (items.length > most) {
    const shown = items.slice(0, most - 1);
    return `${shown.join(', ')} and ${items.length - shown.length} others`;
  }
  const last = items.at(-1) ?? '';
  return items.length < 2 ? last : `${items.slice(0, -1).join(', ')} and ${last}`;
}

/** Returns the name, with a number if it is taken. */
export function freeName(name: string, taken: readonly string[]): string {
  for (let number = 1; ; number++) {
    const next = number === 1 ? name : `${name}-${number}`;
    if (!taken.includes(next)) return next;
  }
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });
const dated = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** Returns the time of day, with the date unless it is today. */
export function moment(wallMs: number, nowMs = Date.now()): string {
  const isToday = new Date(wallMs).toDateString() === new Date(nowMs).toDateString();
  return (isToday ? clock : dated).format(wallMs);
}

/** Returns the moment to the millisecond, with the time zone of the browser. */
export function exact(wallMs: number): string {
  const time = new Date(wallMs);
  const zone = -time.getTimezoneOffset();
  const local = new Date(wallMs + zone * 60_000).toISOString().slice(0, -1).replace('T', ' ');
  const two = (value: number): string => String(Math.floor(value)).padStart(2, '0');
  return `${local} UTC${zone < 0 ? '-' : '+'}${two(Math.abs(zone) / 60)}:${two(Math.abs(zone) % 60)}`;
}
