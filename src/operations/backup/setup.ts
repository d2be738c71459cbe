/** Gives a mirror a repository, once both of its servers have proved that they reach the same one. */
import { randomBytes } from 'node:crypto';
import { withPlainCredentials } from '../../backup/credentials-file.ts';
import { credentialsSecretOf, type Repository, repositoryOf } from '../../backup/repository.ts';
import { hasCode, hasRestic, idOf, questionMs, runRestic } from '../../backup/restic.ts';
import { listBackups } from '../../backup/snapshots.ts';
import { isLocalRepository } from '../../config/backup-values.ts';
import { replicatedDirsOf, replicatedPathsOf } from '../../config/conflicts.ts';
import type { BackupConfig, ModuleConfig } from '../../config/model.ts';
import type { BackupOrder } from '../../contract/backup.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import type { examinePlace, PlaceOrder } from '../../backup/place.ts';
import { type BackupPorts, type BackupStep, membersOf, pairOf, type StepAnswers } from './ports.ts';
import { attributesFor, withBackup, withoutLogin } from '../../backup/settings.ts';

type SetupStep = Extract<BackupStep, { step: 'describe' | 'look' | 'open' }>;
type Opening = Extract<BackupStep, { step: 'open' }>;
type Target = Pick<BackupConfig, 'repository' | 'secret'>;

const atPlace = (order: PlaceOrder) =>
  inSubprocess<typeof examinePlace>('backupPlace', order, questionMs);

/** It has 128 bits, and can be copied by hand. */
const newPassword = (): string =>
  randomBytes(16)
    .toString('hex')
    .replace(/.{4}\B/g, '$&-');

/** A repository that merely cannot be read must never be created anew. */
const isAbsent = (error: unknown): boolean =>
  hasCode(error, 'HF-BACKUP-205') &&
  /no such file|n.t exist|not ?found|\b404\b/i.test(messageOf(error));

export class Setup {
  readonly #ports: BackupPorts;

  constructor(ports: BackupPorts) {
    this.#ports = ports;
  }

  /** The configuration changes last, so a failure leaves the former settings in force. */
  async change(module: string, given: BackupOrder | null) {
    const { agent, table, configure } = this.#ports;
    const { config } = table.hosted(module);
    if (config.service.mode !== 'mirror' || replicatedDirsOf(config).length === 0)
      throw new HoldfastError('HF-BACKUP-212', { module });
    const order = given && withoutLogin(withPlainCredentials(given));
    const attributes = order && attributesFor(order, config.backup);
    const { repository = '', secret = '' } = { ...config.backup, ...attributes };
    if (order !== null && repository === '') throw new HoldfastError('HF-BACKUP-201', { module });
    const connects = (order?.repository ?? order?.password ?? order?.credentials) !== undefined;
    await this.#checkServers(config, connects);
    const found = order && connects && (await this.#connect(config, { repository, secret }, order));
    const { hasNewSecrets = false, needsListing = false, hasOwnBackups = false } = found || {};
    const before = (await agent.storedConfig(module)).xml;
    const isNewRepository = attributes?.repository !== undefined;
    // The rules by which these backups were kept are unknown, and others might remove an archive.
    const careful = isNewRepository && hasOwnBackups && { keep: 'all' };
    const xml = withBackup(before, attributes && { ...careful, ...attributes });
    if (xml !== before) await configure(module, xml, membersOf(this.#ports, config));
    return { changed: xml !== before || hasNewSecrets, isNewRepository, needsListing };
  }

  async answer(module: string, step: SetupStep): Promise<StepAnswers[SetupStep['step']]> {
    const { agent, table } = this.#ports;
    const { fileSignature } = table.hosted(module).config;
    if (step.step === 'open') return { id: await idOf(this.#repository(module, step)) };
    if (step.step === 'look') return { isThere: (await atPlace({ find: step.marker })) !== null };
    const { xml, inForce } = await agent.storedConfig(module);
    return { signature: xml === inForce ? fileSignature : null, hasRestic: await hasRestic() };
  }

  #ask<Step extends SetupStep>(node: string, module: string, step: Step) {
    if (node !== this.#ports.agent.node) return this.#ports.ask(node, module, step);
    return this.answer(module, step) as Promise<StepAnswers[Step['step']]>;
  }

  /** All servers get this one's file, which must neither replace nor activate somebody's edits. */
  async #checkServers(config: ModuleConfig, needsRestic: boolean): Promise<void> {
    const { name: module } = config;
    for (const node of membersOf(this.#ports, config)) {
      const found = await this.#ask(node, module, { step: 'describe' });
      if (found.signature !== config.fileSignature)
        throw new HoldfastError('HF-BACKUP-218', { module, node, other: this.#ports.agent.node });
      if (needsRestic && !found.hasRestic && pairOf(this.#ports, config).includes(node))
        throw new HoldfastError('HF-BACKUP-202', { node });
    }
  }

  #repository(module: string, { repository, password, credentials }: Opening): Repository {
    const { paths, agent } = this.#ports;
    const secretOf = (name: string) => (name === '' ? password : credentials);
    return repositoryOf({ module, paths, secretOf, node: agent.node }, { repository, secret: '' });
  }

  /** A repository that has moved keeps its password. restic never sends that to the storage. */
  async #passwordFor({ name, backup }: ModuleConfig, place: Omit<Opening, 'password'>) {
    const password = backup && this.#ports.secretOf(backup.secret);
    if (!password) return newPassword();
    return idOf(this.#repository(name, { ...place, password })).then(() => password, newPassword);
  }

  /** Opens or creates the repository, and stores the secrets once they have proved to be right. */
  async #connect(config: ModuleConfig, { repository, secret }: Target, order: BackupOrder) {
    const { agent, secretOf, setSecret, clusterId } = this.#ports;
    const { name: module } = config;
    const credentials = order.credentials ?? secretOf(credentialsSecretOf(secret));
    const place = { step: 'open', repository, credentials } as const;
    const password = order.password ?? secretOf(secret) ?? (await this.#passwordFor(config, place));
    const opening = { ...place, password };
    const own = this.#repository(module, opening);
    const others = pairOf(this.#ports, config).filter((node) => node !== agent.node);
    if (isLocalRepository(repository)) await this.#checkShared(own, others);
    let isCreated = false;
    const id = await idOf(own).catch(async (error: unknown) => {
      if (!isAbsent(error) || order.repository === undefined) throw error;
      // Nobody else knows a password that was made here.
      if (secretOf(secret) === null) await setSecret(secret, password);
      await runRestic(own, ['init'], { limitMs: questionMs });
      isCreated = true;
      return idOf(own);
    });
    for (const other of others) {
      if ((await this.#ask(other, module, opening)).id !== id)
        throw new HoldfastError('HF-BACKUP-213', { repository, other, node: agent.node });
    }
    const backups = isCreated ? [] : await listBackups(own);
    const [latest] = backups;
    const isAccepted = order.adopt === true || config.backup?.repository === repository;
    if (latest !== undefined && latest.cluster !== clusterId && !isAccepted)
      throw new HoldfastError('HF-BACKUP-215', { module, repository });
    let hasNewSecrets = false;
    const secrets = { [credentialsSecretOf(secret)]: credentials, [secret]: password };
    for (const [name, value] of Object.entries(secrets)) {
      if (value === null || value === secretOf(name)) continue;
      await setSecret(name, value);
      hasNewSecrets = true;
    }
    const needsListing = latest !== undefined || config.backup?.repository === repository;
    const hasOwnBackups = backups.some(({ cluster }) => cluster === clusterId);
    return { hasNewSecrets, needsListing, hasOwnBackups };
  }

  /** Equal ids would prove nothing here, because a copy of a repository has the same id. */
  async #checkShared({ module, node, location }: Repository, others: readonly string[]) {
    const all = [...this.#ports.table.allHosted()];
    const replicated = all.flatMap(([, { config }]) => replicatedPathsOf(config));
    const marker = (await atPlace({ mark: location, replicated })) ?? '';
    try {
      for (const other of others) {
        if (!(await this.#ask(other, module, { step: 'look', marker })).isThere)
          throw new HoldfastError('HF-BACKUP-213', { repository: location, node, other });
      }
    } finally {
      await atPlace({ remove: marker });
    }
  }
}
