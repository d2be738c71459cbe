/**
 * Reads a time in the past as people write it. A wrong guess would bring back the wrong data, so
 * every word must be understood, and a form with two readings, such as 03/04/2026, is refused.
 */
import { HoldfastError } from '../errors.ts';

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];

/** Returns how far the clocks of a zone are ahead of UTC at an instant, in ms. */
type Zone = (wallMs: number) => number;

const units: readonly (readonly [RegExp, number])[] = [
  [/^(?:s|secs?|seconds?)$/, 1000],
  [/^(?:m|mins?|minutes?)$/, minuteMs],
  [/^(?:h|hrs?|hours?)$/, hourMs],
  [/^(?:d|days?)$/, dayMs],
  [/^(?:w|weeks?)$/, 7 * dayMs],
];
const weekdays = 'sunday monday tuesday wednesday thursday friday saturday'.split(' ');
const months = [
  ...'january february march april may june july'.split(' '),
  ...'august september october november december'.split(' '),
];
const dateForms = [
  /^(?<year>20\d\d)(?<month>\d\d)(?<day>\d\d)$/,
  /^(?<year>\d{4})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)$/,
  /^(?<day>\d\d?)\. ?(?<month>\d\d?)\. ?(?<year>\d{4})$/,
  /^(?<day>\d\d?)(?:st|nd|rd|th|\.)?[ -](?<month>[a-z]+)\.?(?:[ -](?<year>\d{4}))?$/,
  /^(?<month>[a-z]+)\.? (?<day>\d\d?)(?:st|nd|rd|th)?(?: (?<year>\d{4}))?$/,
];
const clockForm =
  /(?:^| |(?<=\d)[t_])(?:at )?(\d\d?)(?=:| ?[ap]m)(?::(\d\d)(?::(\d\d)(?:[.,](\d+))?)?)?(?!\d)(?: ?([ap])m\b)?/;
/** The end of `9:00-10:00` or `9am-10` would pass for a zone. */
const rangeForm = /(?:^| )\d\d?(?::\d\d|(?::\d\d)? ?[ap]m)-\d\d?(?::\d\d)?(?: |$)/;
const offsetForm = /^(?:z|(?:utc|gmt)?(?:([+-])(0?\d|1[0-4])(?::?([0-5]\d))?)?)$/;

const indexOfName = (names: readonly string[], word: string): number =>
  names.findIndex((name) => word.length >= 3 && name.startsWith(word));

function zoneName(wallMs: number, options: Intl.DateTimeFormatOptions, locale = 'en'): string {
  const parts = new Intl.DateTimeFormat(locale, options).formatToParts(wallMs);
  return parts.find(({ type }) => type === 'timeZoneName')?.value.toLowerCase() ?? '';
}

function offsetOf(word: string): number | null {
  const match = offsetForm.exec(word);
  if (match === null) return null;
  const [, sign, hours = 0, minutes = 0] = match;
  return (sign === '-' ? -1 : 1) * (Number(hours) * hourMs + Number(minutes) * minuteMs);
}

const localZone: Zone = (wallMs) => -new Date(wallMs).getTimezoneOffset() * minuteMs;

/** Abbreviations such as CST have several meanings, so only those of this server are known. */
function zoneOf(word: string, nowMs: number): Zone | null {
  const offsetMs = offsetOf(word);
  if (offsetMs !== null) return () => offsetMs;
  for (const seasonMs of [0, 1, 2, 3].map((quarters) => nowMs - quarters * 91 * dayMs)) {
    const isOwn = ['en-US', 'en-GB', 'en-AU', 'en-IN', 'en-ZA', 'ja'].some(
      (locale) => zoneName(seasonMs, { timeZoneName: 'short' }, locale) === word,
    );
    if (isOwn) return () => localZone(seasonMs);
  }
  if (!word.includes('/')) return null;
  const zone: Zone = (wallMs) =>
    offsetOf(zoneName(wallMs, { timeZone: word, timeZoneName: 'longOffset' })) ?? Number.NaN;
  try {
    zone(nowMs);
    return zone;
  } catch {
    // There is no zone of this name.
    return null;
  }
}

/** Formats an instant in the zone of this server: `2026-03-04 14:02:00 UTC+01:00`. */
export function zonedTime(wallMs: number): string {
  const offsetMs = localZone(wallMs);
  const clock = new Date(wallMs + offsetMs).toISOString().slice(0, 19).replace('T', ' ');
  const size = new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  return `${clock} UTC${offsetMs === 0 ? '' : `${offsetMs < 0 ? '-' : '+'}${size}`}`;
}

/** Reads `2h`, `1h30m`, `an hour` or `1 day and 30 min`, in lower case. Returns NaN for anything else. */
export function spanOf(text: string): number {
  let spanMs = 0;
  const rest = text.replace(
    /(?:(\d+(?:\.\d+|,\d\d?)?) ?|an? )([a-z]+)(?: and)? ?/gy,
    (_whole, count: string | undefined, word: string) => {
      const unitMs = units.find(([form]) => form.test(word))?.[1] ?? Number.NaN;
      spanMs += Number(count?.replace(',', '.') ?? 1) * unitMs;
      return '';
    },
  );
  return rest === '' && text !== '' ? Math.round(spanMs) : Number.NaN;
}

/** In systemd and elsewhere, a capital M stands for months. */
export const mayMeanMonths = (text: string): boolean => /^\W*(?:\d|1[0-2])\s*M\b/.test(text);

/** Returns the same time of day so many months earlier. A shorter month ends with its last day. */
function monthsBefore(nowMs: number, count: number): number {
  const then = new Date(nowMs);
  const day = then.getDate();
  then.setMonth(then.getMonth() - count);
  return then.getDate() === day ? then.getTime() : then.setDate(0);
}

/** Reads `2h ago`, `a month ago` or `-2h`, or returns NaN. A bare `14h` may be a clock. */
function ageOf(text: string, nowMs: number): number {
  const [, before, after = ''] = /^(?:(.+?) ?ago|- ?(.+))$/.exec(text) ?? [];
  const span = before ?? after;
  const [, count = 1, unit] = /^(?:(\d+) ?|an? )(mo|months?|y|yrs?|years?)$/.exec(span) ?? [];
  if (unit === undefined) return spanOf(span);
  return nowMs - monthsBefore(nowMs, Number(count) * (unit.startsWith('y') ? 12 : 1));
}

/** Returns the ms since midnight, or NaN if no clock shows that. */
function clockOf([, hours, minutes = '0', seconds, fraction, half]: RegExpExecArray): number {
  const [hour, minute, second] = [Number(hours), Number(minutes), Number(seconds ?? 0)];
  if (hour > (half ? 12 : 23) || minute > 59 || second > 59) return Number.NaN;
  const sinceMidnight = half ? (hour % 12) + (half === 'p' ? 12 : 0) : hour;
  // Lists show whole seconds, and a time that is copied from one must find its backup.
  const ms = Number(fraction?.padEnd(3, '0').slice(0, 3) ?? (seconds === undefined ? 0 : 999));
  return sinceMidnight * hourMs + minute * minuteMs + second * 1000 + ms;
}

/** Returns the days that a text can mean, the latest first. A day is its midnight as if in UTC. */
function daysOf(text: string, today: number): number[] {
  const before = (...counts: number[]): number[] => counts.map((count) => today - count * dayMs);
  if (text === '') return before(0, 1);
  if (text === 'today') return before(0);
  if (text === 'yesterday') return before(1);
  const [, last, word = '', date] = /^(last )?([a-z]+)(?: (.+))?$/.exec(text) ?? [];
  const weekday = indexOfName(weekdays, word);
  if (weekday >= 0) {
    const days = date ? daysOf(date, today) : before(0, 1, 2, 3, 4, 5, 6, 7).slice(last ? 1 : 0);
    return days.filter((day) => new Date(day).getUTCDay() === weekday);
  }
  const {
    year,
    month = '',
    day,
  } = dateForms.map((form) => form.exec(text)).find(Boolean)?.groups ?? {};
  const index = /\d/.test(month) ? Number(month) - 1 : indexOfName(months, month);
  const thisYear = new Date(today).getUTCFullYear();
  return (year === undefined ? [thisYear, thisYear - 1] : [Number(year)])
    .map((one) => Date.UTC(one, index, Number(day)))
    .filter((one) => one >= 0 && new Date(one).getUTCMonth() === index);
}

/** Returns when the clocks of a zone show a reading: never or twice if they are changed then. */
function instantsOf(reading: number, zone: Zone): number[] {
  return [reading - zone(reading - dayMs), reading - zone(reading + dayMs)].filter(
    (instant) => instant + zone(instant) === reading,
  );
}

/** Separates the time of day and the zone, which follows it or ends the text, from the date. */
function partsOf(text: string, nowMs: number) {
  const clock = clockForm.exec(text);
  const from = clock?.index ?? text.search(/(?: \S+)?$/);
  const [next = '', ...rest] = text
    .slice(from + (clock?.[0].length ?? 0))
    .trim()
    .split(' ');
  const zone = next === '' ? null : zoneOf(next, nowMs);
  return {
    date: [text.slice(0, from), ...(zone ? [] : [next]), ...rest].join(' ').trim(),
    clockMs: clock && clockOf(clock),
    zone: zone ?? localZone,
  };
}

/**
 * Returns the latest instant up to `nowMs` that a text can mean. A day without a time means its
 * end. Throws HF-BACKUP-301 to -303.
 */
export function parseTime(given: string, nowMs: number): number {
  const time = given.trim();
  const text = time
    .toLowerCase()
    .replace(/,?\s+/g, ' ')
    .replace(/\b(?:12 )?noon\b/, '12:00');
  if (mayMeanMonths(time) || rangeForm.test(text))
    throw new HoldfastError('HF-BACKUP-301', { time });
  const ageMs = text === 'now' ? 0 : ageOf(text, nowMs);
  if (ageMs <= nowMs) return nowMs - ageMs;
  const { date, clockMs, zone } = partsOf(text, nowMs);
  const nowReading = nowMs + zone(nowMs);
  const today = nowReading - (nowReading % dayMs);
  const days = text === '' || Number.isNaN(clockMs) ? [] : daysOf(date, today);
  if (days.length === 0) throw new HoldfastError('HF-BACKUP-301', { time });
  for (const day of days) {
    if (clockMs === null && day === today) return nowMs;
    const reading = day + (clockMs ?? dayMs - 1);
    // Of an hour that is repeated, only the first is certain to precede the mistake.
    const instant = instantsOf(reading, zone).at(clockMs === null ? -1 : 0);
    if (instant === undefined && reading < nowReading)
      throw new HoldfastError('HF-BACKUP-302', { time });
    if (instant !== undefined && instant - (instant % 1000) <= nowMs) return instant;
  }
  throw new HoldfastError('HF-BACKUP-303', { time, now: zonedTime(nowMs) });
}
