/** Settings for connections to services outside the cluster. */
import { existsSync } from 'node:fs';
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';

/** Debian, Fedora, older Red Hat systems, SUSE and Alpine, in this order. */
const bundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];

/** Returns the file with the certificate authorities that this server trusts, or null. */
export function systemBundle(): string | null {
  return bundles.find((path) => existsSync(path)) ?? null;
}

/**
 * Gives each address of a name enough time for a satellite link and one lost packet. Node.js abandons all but the last
 * address after 250 ms, and the last one may be of a family for which this server has no route.
 */
export function allowDistantHosts(): void {
  setDefaultAutoSelectFamilyAttemptTimeout(2000);
}
