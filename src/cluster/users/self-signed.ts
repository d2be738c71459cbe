/** Makes the certificate of the console, in a process of its own (system/subprocess.ts). */
import { isIP } from 'node:net';
import { exportKey, type KeyPair, loadX509, serial } from '../certificates/pki.ts';

const dayMs = 24 * 3600_000;
/** Apple's systems refuse a certificate that is valid for more than 825 days. */
const validMs = 820 * dayMs;
/** The clocks of browsers may be behind. */
const earlierMs = 2 * dayMs;

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

export interface CertificateOrder {
  /** The names and addresses at which browsers reach the console. */
  readonly hosts: readonly string[];
  readonly nowMs: number;
}

/** Creates a key on the curve P-256, and a certificate that it signs itself. */
export async function signCertificate({ hosts, nowMs }: CertificateOrder): Promise<KeyPair> {
  const x509 = await loadX509();
  const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serial(),
    name: [{ CN: ['Holdfast console'] }],
    keys,
    notBefore: new Date(nowMs - earlierMs),
    notAfter: new Date(nowMs - earlierMs + validMs),
    signingAlgorithm: algorithm,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(
        hosts.map((host) => ({ type: isIP(host) === 0 ? 'dns' : 'ip', value: host }) as const),
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${cert.toString('pem')}\n`, key: await exportKey(keys.privateKey) };
}
