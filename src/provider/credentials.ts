/** Checks the secrets of providers, without showing any part of them. */
import type { ModuleConfig } from '../config/model.ts';
import type { ProviderConfig } from '../config/provider-model.ts';
import { HoldfastError } from '../errors.ts';
import { credentialsIn } from '../system/aws.ts';
import { linesOf, SecretProblem, type SecretUser } from '../system/secret.ts';

export const providerNames = { aws: 'AWS', hetzner: 'Hetzner Cloud', script: 'move_clients' };

const forms = {
  aws: { read: credentialsIn, content: 'the access key id and the secret access key' },
  hetzner: { read: tokenIn, content: 'an API token with the permission Read & Write' },
  script: { read: linesOf, content: 'what the script expects in HOLDFAST_SECRET' },
};

/** Also accepts the line of a shell profile, of hcloud's cli.toml, or of an HTTP header. */
export function tokenIn(secret: string | null): string {
  const line = linesOf(secret).join(' ').trim();
  const label = /^(?:(?:export\s+)?\w*token\s*=|(?:authorization:\s*)?bearer\s)\s*/i;
  const token = /^(["']?)([\w.~+/-]+)\1$/.exec(line.replace(label, ''))?.[2];
  if (token === undefined) throw new SecretProblem('it must be a single token');
  return token;
}

/** Lets `secret` refuse a value that cannot work. Leaked credentials can always be removed. */
export function providerSecretUsers({ provider }: ModuleConfig): SecretUser[] {
  if (provider === undefined || provider.secret === '') return [];
  const check = (value: string | null): void => {
    if (value !== null) forms[provider.type].read(value);
  };
  return [{ secret: provider.secret, check }];
}

/** Returns the value of a secret. Throws HF-PROVIDER-001 if it is missing or cannot work. */
export function checkProviderSecret(
  type: ProviderConfig['type'],
  name: string,
  value: string | null,
): string {
  const { read, content } = forms[type];
  try {
    read(value);
    return value ?? '';
  } catch (error) {
    if (!(error instanceof SecretProblem)) throw error;
    const values = { name, provider: providerNames[type], reason: error.message, content };
    throw new HoldfastError('HF-PROVIDER-001', values);
  }
}
