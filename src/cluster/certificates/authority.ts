/**
 * Which server has the key of the cluster CA, and therefore writes cluster.xml. The key can be handed over, or restored
 * from a backup. A server that was given up for lost may return with its own copy, so each holder stores since when it
 * has had the key, and the earlier one gives it up when the two meet.
 */
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import type { Paths } from '../../system/paths.ts';
import type { AuthorityStatus } from '../../contract/answers/servers.ts';
import type { AgentClient } from '../../client/client.ts';
import { syncFolder, writeDurable } from '../../system/durable.ts';
import { keyFiles, type KeyPair, loadCa } from './pki.ts';

const Term = z.object({ sinceMs: z.number().min(0), heir: z.string().nullable() });
type Term = z.infer<typeof Term>;

/** The name of the file in the folder of the keys. */
export const termFile = 'authority.json';

/** Returns whether a private key belongs to the certificate of a CA. */
export function isKeyOf(caCert: string, key: string): boolean {
  try {
    return new X509Certificate(caCert).checkPrivateKey(createPrivateKey(key));
  } catch {
    return false;
  }
}

/** Parses the content of `termFile`. Without a valid one, the key counts as older than any other. */
export function parseTerm(text: string): Term {
  try {
    return Term.parse(JSON.parse(text));
  } catch {
    return { sinceMs: 0, heir: null };
  }
}

export class Authority {
  readonly #paths: Paths;
  readonly #termFile: string;
  /** Where the key is while it is being handed over. */
  readonly #leaving: string;
  #ca: KeyPair | null;

  constructor(paths: Paths) {
    this.#paths = paths;
    this.#termFile = join(paths.pki, termFile);
    this.#leaving = `${keyFiles(paths).caKey}.leaving`;
    this.#ca = loadCa(paths);
  }

  /** The keys of the CA, or null if this server does not have them. */
  get ca(): KeyPair | null {
    return this.#ca;
  }

  status(): AuthorityStatus {
    const text = existsSync(this.#termFile) ? readFileSync(this.#termFile, 'utf8') : '';
    const { sinceMs, heir } = parseTerm(text);
    return { admits: this.#ca !== null, sinceMs, heir: existsSync(this.#leaving) ? heir : null };
  }

  /** Stores the key. `formerMs` is since when its previous holder had it. Throws HF-CLUSTER-015 or -072. */
  take(key: string, formerMs: number): void {
    const files = keyFiles(this.#paths);
    const cert = readFileSync(files.caCert, 'utf8');
    if (!isKeyOf(cert, key)) throw new HoldfastError('HF-CLUSTER-072');
    if (this.#ca !== null) return;
    this.#store({ sinceMs: Math.max(Date.now(), formerMs + 1), heir: null });
    writeDurable(files.caKey, key);
    rmSync(this.#leaving, { force: true });
    this.#ca = { cert, key };
  }

  /**
   * Hands the key to another server. This one stops using it first, so that there are never two. After a failure, the
   * call can be repeated, but only for the same server, which may already have received the key.
   */
  async handOver(heir: string, client: AgentClient): Promise<void> {
    const { sinceMs } = this.status();
    if (this.#ca !== null) {
      this.#store({ sinceMs, heir });
      this.#setAside(this.#leaving);
    }
    const key = readFileSync(this.#leaving, 'utf8');
    const json = { key, sinceMs, force: true };
    await client.ask({ method: 'PUT', path: '/cluster/authority', json, timeoutMs: 60_000 });
    rmSync(this.#leaving, { force: true });
  }

  /** Gives up the key if another server has had it since later. Returns true if it did. */
  yieldTo(other: AuthorityStatus): boolean {
    if (this.#ca === null || !other.admits || other.sinceMs <= this.status().sinceMs) return false;
    this.#setAside(`${keyFiles(this.#paths).caKey}.former`);
    return true;
  }

  #setAside(file: string): void {
    const { caKey, tokens } = keyFiles(this.#paths);
    renameSync(caKey, file);
    this.#ca = null;
    rmSync(tokens, { recursive: true, force: true });
    syncFolder(this.#paths.pki);
  }

  #store(term: Term): void {
    writeDurable(this.#termFile, `${JSON.stringify(term)}\n`);
  }
}
