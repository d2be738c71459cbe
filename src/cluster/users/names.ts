/** The names of people, as they write them themselves. */
import { HoldfastError } from '../../errors.ts';

/** In characters, not in bytes. */
const maxLength = 64;
/** Marks that some keyboards insert, and that make no difference to a name. */
const joiners = /[\u00ad\u200c\u200d]/g;

/**
 * Returns the name as it is stored: without blanks at its ends and with single ones inside. Throws
 * HF-PEOPLE-001 if nobody could read or type it.
 */
export function personName(text: string): string {
  const refuse = (reason: string): HoldfastError =>
    new HoldfastError('HF-PEOPLE-001', { name: JSON.stringify(text.slice(0, 80)), reason });
  // A longer text is refused before anything is done with it.
  if (text.length > 4 * maxLength) throw refuse(`it is longer than ${maxLength} characters`);
  const name = text.normalize('NFC').replace(joiners, '').trim().replace(/\s+/gu, ' ');
  if (name === '') throw refuse('it is empty');
  if (Array.from(name).length > maxLength)
    throw refuse(`it is longer than ${maxLength} characters`);
  // Control characters, marks that change the direction of text, and broken characters.
  if (/[\p{C}\p{Zl}\p{Zp}]/u.test(name)) {
    throw refuse('it contains characters that cannot be seen');
  }
  return name;
}

/** Returns a form of the name that is the same for all spellings that people take for the same. */
export function keyOf(name: string): string {
  const same = name.normalize('NFKC').replace(joiners, '').trim().replace(/\s+/gu, ' ');
  return same.toUpperCase().toLowerCase().normalize('NFKC');
}
