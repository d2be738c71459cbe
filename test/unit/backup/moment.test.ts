/** Tests times as people write them, and the backup that they choose. */
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { parseTime, zonedTime } from '../../../src/backup/human-time.ts';
import { chooseBackup } from '../../../src/backup/moment.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { fc } from '../../support/random.ts';

/** A Wednesday. */
const nowMs = Date.parse('2026-11-04T15:30:00+01:00');
const context = { module: 'db', nowMs };

beforeEach(() => void (process.env['TZ'] = 'Europe/Berlin'));

test('all spellings of a time mean the same', () => {
  const spellings = {
    '2026-11-04 14:02:00 UTC+01:00': [
      ...['14:02', '\ufeff 14:02\r\n', '2:02 PM', '2:02pm', 'Today at 14:02', '14:02 today'],
      ...['13:02Z', '13:02 UTC', '14:02 CET', '8:02 America/New_York', '18:32 +0530'],
      ...['2026-11-04T08:02:00-05:00', '2026-11-04 14:02:00.123456+01', '2026/11/4 14:02'],
      ...['4.11.2026, 14:02', 'Nov 4th, 2026 2:02\u202fpm', 'Wed Nov  4 14:02:00 CET 2026'],
      ...['Wed 2026-11-04 14:02:00 CET', '88m ago', '1h28m ago', 'an hour and 28 minutes ago'],
    ],
    '2026-11-04 14:00:00 UTC+01:00': ['2pm', '1.5h ago', '1,5 Hours ago', '-90min'],
    '2026-11-04 12:00:00 UTC+01:00': ['noon', 'today at noon', '6:00 -05:00', '210M ago'],
    '2026-10-04 15:30:00 UTC+02:00': ['1 month ago', 'a month ago', '-1mo'],
    '2024-11-04 15:30:00 UTC+01:00': ['2 years ago', '24 months ago'],
    '2026-11-04 00:00:00 UTC+01:00': ['12am', '0:00'],
    '2026-11-04 15:30:00 UTC+01:00': ['now', 'today', '2026-11-04', '15:30', '15:30:00'],
    '2026-11-03 15:31:00 UTC+01:00': ['15:31', 'yesterday 15:31', 'tue 15:31'],
    '2026-11-03 23:59:59 UTC+01:00': [
      'yesterday',
      '2026-11-03',
      '20261103',
      '3 November',
      'Tuesday',
    ],
    '2026-11-04 00:59:59 UTC+01:00': ['2026-11-03 UTC'],
    '2026-10-28 15:30:00 UTC+01:00': ['a week ago', 'last Wednesday 15:30'],
    '2025-12-24 23:59:59 UTC+01:00': ['Dec 24', '24-Dec-2025'],
    '2026-10-25 02:30:00 UTC+02:00': ['2026-10-25 02:30', '2026-10-25 02:30 CEST'],
    '2026-10-25 02:30:00 UTC+01:00': ['2026-10-25 02:30 +01:00', '2026-10-25 02:30 CET'],
  };
  for (const [meant, texts] of Object.entries(spellings))
    for (const text of texts) assert.equal(zonedTime(parseTime(text, nowMs)), meant, text);
});

test('a month before the end of a long month is the end of the shorter one', () => {
  const then = parseTime('1 month ago', Date.parse('2026-03-31T10:00:00+02:00'));
  assert.equal(zonedTime(then), '2026-02-28 10:00:00 UTC+01:00');
});

test('nothing is guessed', () => {
  const refused = {
    'HF-BACKUP-301': [
      ...['', '14', '1402', '14.02', '14h', '24:00', '14:60', '14:2', '14:021', '13pm', 'UTC'],
      ...['9:00-10:00', 'yesterday 9:00-10', '9am-10', '-1M', '99999 years ago', '20260230'],
      ...['03/04/2026', '2026-02-30', '2026-13-01', 'Mon 2026-11-03', '14:02 CST', '14:02 A/B'],
      ...['2 ago', '2M ago', '1,000 s ago', '99999 weeks ago', 'yesterday evening'],
    ],
    'HF-BACKUP-302': ['2026-03-29 02:30'],
    'HF-BACKUP-303': ['today 15:31', '2026-11-05', '2026-11-04 15:00Z'],
  };
  for (const [code, texts] of Object.entries(refused))
    for (const text of texts) assert.throws(() => parseTime(text, nowMs), { code }, text);
});

test('the time that is shown for a backup chooses it, in every zone', async () => {
  const zones = ['UTC', 'America/St_Johns', 'Australia/Lord_Howe', 'Pacific/Kiritimati'];
  const instants = fc.integer({ min: nowMs - 1e11, max: nowMs });
  const chooses = fc.property(fc.constantFrom(...zones), instants, (zone, wallMs) => {
    process.env['TZ'] = zone;
    const all = [1000, 0, -1000].map((ms) => ({ id: String(ms), wallMs: wallMs + ms }));
    const shown = zonedTime(wallMs);
    assert.equal(chooseBackup(all, shown, context).backup.id, '0');
    const bare = shown.slice(0, 19);
    assert.equal(zonedTime(parseTime(bare, nowMs)).slice(0, 19), bare);
  });
  await fc.assert(chooses);
});

test('any mixture of words is a time in the past, or is refused with a code', async () => {
  const words = '14:02 9 pm ago h - last mon may 2026-11-04 0000-01-01 z +01 today'.split(' ');
  const texts = fc.array(fc.constantFrom(...words), { maxLength: 4 });
  const isJudged = fc.property(texts, fc.constantFrom('', ' '), (parts, gap) => {
    try {
      return parseTime(parts.join(gap), nowMs) <= nowMs;
    } catch (error) {
      return error instanceof HoldfastError;
    }
  });
  await fc.assert(isJudged);
});

test('a backup after the time is never chosen, however near it is', () => {
  const all = Object.entries({ b: '14:02:01', a: '13:00:00', c: '15:00:00' }).map(([id, at]) => ({
    id: id.repeat(64),
    wallMs: Date.parse(`2026-11-04T${at}+01:00`),
  }));
  const choose = (text: string) => chooseBackup(all, text, context, ({ id }) => id[0] === 'c');
  assert.equal(
    choose('14:02').echo,
    '"14:02" means 2026-11-04 14:02:00 UTC+01:00. Using backup aaaaaaaa of 2026-11-04 13:00:00 UTC+01:00 (2 h 30 min ago).',
  );
  const chosen = ['Latest', 'now', 'CCCCCCCC'].map((text) => choose(text).backup.id[0]);
  assert.deepEqual(chosen, ['b', 'b', 'c']);
  assert.throws(() => choose('12:59'), { code: 'HF-BACKUP-305' });
  assert.equal(choose('20261104').backup.id[0], 'b');
  assert.throws(() => choose('20269904'), { code: 'HF-BACKUP-306' });
  assert.throws(() => chooseBackup([], 'latest', context), { code: 'HF-BACKUP-304' });
});
