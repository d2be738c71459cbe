/** Reads the value of a secret. Each function returns its parts, or throws a SecretProblem. */
import type { WebhookFormat } from '../../config/alerts-model.ts';
import { linesOf, SecretProblem } from '../../system/secret.ts';

export { SecretProblem };

const pagerDutyUrl = 'https://events.pagerduty.com/v2/enqueue';
/** RFC 3414 requires this much, and receivers refuse shorter passphrases. */
const passphraseMin = 8;

const wordsOf = (secret: string | null): string[] => linesOf(secret).join(' ').trim().split(/\s+/);

function urlOf(word: string): URL {
  if (/^https?:\/\//i.test(word) && URL.canParse(word)) return new URL(word);
  throw new SecretProblem('it contains no valid URL that begins with https:// or http://');
}

/** Reads a password or a community. */
export function passwordIn(secret: string | null): string {
  const [password, ...others] = linesOf(secret);
  if (others.length > 0) throw new SecretProblem('it has more than one line');
  return password;
}

export interface Passphrases {
  readonly auth: string;
  readonly privacy: string;
}

export function passphrasesIn(secret: string | null): Passphrases {
  const [auth, privacy = auth, ...others] = linesOf(secret);
  if (others.length > 0) throw new SecretProblem('it has more than two lines');
  if ([auth, privacy].some((phrase) => Buffer.byteLength(phrase) < passphraseMin)) {
    throw new SecretProblem(`a passphrase of SNMP needs at least ${passphraseMin} characters`);
  }
  return { auth, privacy };
}

export interface Endpoint {
  readonly url: URL;
  /** The key of the signature (json) or the routing key (pagerduty), otherwise null. */
  readonly key: string | null;
}

/** Reads the secret of a webhook, or of `<beat>`. */
export function endpointIn(secret: string | null, use: WebhookFormat | 'beat'): Endpoint {
  const words = wordsOf(secret);
  const [first = '', second] = words;
  if (use === 'pagerduty') {
    if (words.length > 2 || !/^[\w-]+$/.test(first)) {
      throw new SecretProblem('it must be the routing key, which only a URL may follow');
    }
    return { url: urlOf(second ?? pagerDutyUrl), key: first };
  }
  const url = urlOf(first);
  if (words.length <= (use === 'json' ? 2 : 1)) return { url, key: second ?? null };
  throw new SecretProblem(
    use === 'json'
      ? 'only one key without spaces may follow the URL'
      : 'nothing may follow the URL',
  );
}
