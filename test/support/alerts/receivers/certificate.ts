import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { type Cleanup, scratch } from './process.ts';

/** The paths of two PEM files. The certificate is its own authority. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** `names` is written as OpenSSL wants it, such as "IP:127.0.0.1,DNS:localhost". */
export function makeCertificate(t: Cleanup, names = 'IP:127.0.0.1'): Certificate {
  const folder = scratch(t);
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  const kind = ['-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const subject = ['-subj', '/CN=receiver', '-addext', `subjectAltName=${names}`];
  execFileSync('openssl', ['req', ...kind, ...subject, '-out', cert, '-keyout', key], {
    stdio: 'ignore',
  });
  return { cert, key };
}
