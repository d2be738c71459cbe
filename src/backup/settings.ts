/** Turns the order `backup set` into the text of a userconfig.xml. */
import { unescape } from 'node:querystring';
import { mayMeanMonths, spanOf } from './human-time.ts';
import { secretFor } from './repository.ts';
import { keepForm, parseKeep, parseRepository, repositoryForm } from '../config/backup-values.ts';
import type { BackupConfig } from '../config/model.ts';
import { editXml, elementsIn, ensureChild, removeElements, setValue } from '../config/spelling.ts';
import { formatDuration, parseDuration } from '../config/values.ts';
import type { BackupOrder } from '../contract/backup.ts';
import { HoldfastError } from '../errors.ts';

/** The attributes of `<backup>` that change. */
export type Attributes = Partial<
  Record<'repository' | 'secret' | 'every' | 'keep' | 'rehearse', string>
>;

const intervalWords = new Map(
  Object.entries({ hourly: '1h', daily: '1d', weekly: '7d', off: '0d', never: '0d', 0: '0d' }),
);

function refuse(value: string, expected: string): never {
  throw new HoldfastError('HF-BACKUP-216', { value, expected });
}

/** A bare number is refused, because nobody would guess that it means seconds. */
function intervalIn(text: string): string {
  const word = text.trim().toLowerCase().replace(/\s+/g, ' ');
  if (mayMeanMonths(text))
    refuse(text, 'a clear interval: write 5m for minutes, or 30d for a month');
  const parsed = parseDuration(`${spanOf(intervalWords.get(word) ?? word) / 1000}s`, 's');
  if (parsed.ok && parsed.ms === 0) return '0';
  if (parsed.ok && parsed.ms >= 60_000) return formatDuration(parsed.ms);
  return refuse(text, 'an interval from 1m to 365d, such as 15m or 6h, or "off"');
}

/** Moves the login in the URL of a REST server to the credentials, which are kept secret. */
export function withoutLogin(order: BackupOrder): BackupOrder {
  const found = /^\s*(rest:https?:\/\/)([^:/@]*):(.*)@([^@]*)$/.exec(order.repository ?? '');
  if (found === null) return order;
  const [, scheme, user = '', password = '', rest] = found;
  const login = [
    `RESTIC_REST_USERNAME="${unescape(user)}"`,
    `RESTIC_REST_PASSWORD="${unescape(password)}"`,
  ];
  const credentials = [order.credentials ?? [], login].flat().join('\n');
  return { ...order, credentials, repository: `${scheme}${rest}` };
}

/** Throws HF-BACKUP-216. */
export function attributesFor(order: BackupOrder, present?: BackupConfig): Attributes {
  const { repository: given, every, keep, rehearse } = order;
  const repository =
    given === undefined
      ? present?.repository
      : (parseRepository(given) ?? refuse(given.replace(/(?<=:\/\/).*@/, '…@'), repositoryForm));
  const isNew = repository !== undefined && repository !== present?.repository;
  return {
    ...(isNew && { repository, secret: secretFor(repository) }),
    ...(every !== undefined && { every: intervalIn(every) }),
    ...(keep !== undefined && { keep: parseKeep(keep) ?? refuse(keep, keepForm) }),
    ...(rehearse !== undefined && { rehearse: intervalIn(rehearse) }),
  };
}

/** With null, the element is removed. Everything else keeps its spelling. */
export function withBackup(xml: string, attributes: Attributes | null): string {
  return editXml(xml, (file) => {
    const [service = file] = elementsIn(file, 'service');
    if (attributes === null) return removeElements(service, ({ name }) => name === 'backup');
    const element = ensureChild(service, 'backup');
    for (const [name, value] of Object.entries(attributes)) setValue(element, name, value);
  });
}
