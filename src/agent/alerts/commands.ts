/** Answers the questions of people about the delivery of alerts, and carries out their orders. */
import { canFit } from '../../alerts/routes.ts';
import { secretProblem } from '../../alerts/channels/needs.ts';
import type { Setting } from '../../alerts/forms.ts';
import { asDeliveryError, type Message } from '../../alerts/message.ts';
import { HoldfastError } from '../../errors.ts';
import type {
  AlertCommands,
  AlertList,
  Attempt,
  ChannelTest,
  ListedAlert,
  SettingChanged,
} from '../../contract/alert-delivery.ts';
import { SecretProblem } from '../../system/secret.ts';
import type { Notifier, NotifierPorts } from './notifier.ts';
import { factOf } from './records.ts';

export class NotifierCommands implements AlertCommands {
  readonly #notifier: Notifier;
  readonly #ports: NotifierPorts;

  constructor(notifier: Notifier, ports: NotifierPorts) {
    this.#notifier = notifier;
    this.#ports = ports;
  }

  list(): AlertList {
    const { around, channels, config, outbox, settings } = this.#notifier;
    const { composer, book } = this.#notifier.now();
    const faults = composer.faults();
    const alerts = this.#ports.alerts.list().map((alert): ListedAlert => {
      const { key, code, hint } = factOf({ ...alert, text: alert.message }, around);
      const one = book.ledger.holderOf(alert.id);
      const unsent = (one && composer.excuse(one)) ?? 'hold-down';
      const cause = faults.rootOf({ key })?.key ?? null;
      return { ...alert, key, code, hint, cause, delivery: one?.sent ? 'sent' : unsent };
    });
    return {
      alerts,
      channels: config.channels.map((channel) => {
        const { name, kind } = channel;
        const { waiting, error } = outbox.state(name);
        return {
          name,
          kind,
          waiting,
          error: channels.lackOf(channel) ?? error ?? channels.errors.get(name) ?? null,
        };
      }),
      silences: settings.inForce('silence').map(({ name, untilWallMs, value, by }) => ({
        ...{ pattern: name, untilWallMs, reason: value ?? '', by },
      })),
      secrets: settings.inForce('secret').map(({ name }) => name),
      routes: config.routes,
    };
  }

  log(limit: number): readonly Attempt[] {
    return this.#notifier.channels.attempts(limit);
  }

  async test(channel: string | null, by: string): Promise<readonly ChannelTest[]> {
    const names = this.#notifier.config.channels.map(({ name }) => name);
    if (names.length === 0) throw new HoldfastError('HF-NOTIFY-001');
    const chosen = names.filter(
      (name) => channel === null || name.toLowerCase() === channel.toLowerCase(),
    );
    if (chosen.length === 0) {
      throw new HoldfastError('HF-NOTIFY-002', { name: channel ?? '', names: names.join(', ') });
    }
    const results = await Promise.all(chosen.map((name) => this.#testOne(name, by)));
    // Whoever tests a channel has probably just repaired it.
    if (results.some(({ ok }) => ok)) this.#notifier.outbox.pump(true);
    return results;
  }

  async silence(
    pattern: string,
    forMs: number,
    reason: string,
    by: string,
  ): Promise<SettingChanged> {
    const { agent } = this.#ports;
    const nodes = agent.cluster().config.nodes.map((node) => node.name);
    const isServer = nodes.some((node) => node.toLowerCase() === pattern.toLowerCase());
    const name = `${pattern.toLowerCase()}${isServer ? '/*' : ''}`;
    const isKnown = this.#notifier.settings.inForce('silence').some((one) => one.name === name);
    if (forMs === 0 && !isKnown) throw new HoldfastError('HF-NOTIFY-005', { pattern });
    const value = forMs === 0 ? null : reason;
    const changed = await this.#set({
      kind: 'silence',
      name,
      value,
      untilWallMs: Date.now() + forMs,
      by,
    });
    const text = forMs === 0 ? `the silence of ${name} was ended` : `${name} was silenced`;
    this.#ports.journal.append({ kind: 'command', text, data: { pattern: name, forMs, reason } });
    const modules = agent.status().modules.map((module) => module.name);
    const isIdle = forMs > 0 && !canFit(name, nodes, modules);
    const doubt = `no alert seems to fit ${name}; \`holdfast alert list\` shows the keys`;
    return { ...changed, doubt: isIdle ? doubt : null };
  }

  async setSecret(name: string, value: string | null, by: string): Promise<SettingChanged> {
    const { config, settings } = this.#notifier;
    if (value === null && settings.secret(name) === null)
      throw new HoldfastError('HF-NOTIFY-006', { name });
    for (const user of [...config.channels, config.beat]) {
      const reason = value !== null && user?.secret === name ? secretProblem(user, value) : null;
      if (reason !== null) throw new HoldfastError('HF-NOTIFY-004', { name, reason });
    }
    const others = (this.#ports.secretUsers?.() ?? []).filter((user) => user.secret === name);
    try {
      for (const user of others) await user.check(value);
    } catch (error) {
      if (!(error instanceof SecretProblem)) throw error;
      throw new HoldfastError('HF-NOTIFY-004', { name, reason: error.message });
    }
    const changed = await this.#set({ kind: 'secret', name, value, untilWallMs: 0, by });
    const used = [...config.channels, config.beat].flatMap((user) => user?.secret ?? []);
    const isUnused =
      value !== null && others.length === 0 && used.length > 0 && !used.includes(name);
    const doubt = `no channel uses it yet; the channels use ${[...new Set(used)].join(', ')}`;
    return { ...changed, doubt: isUnused ? doubt : null };
  }

  async #set(change: Omit<Setting, 'setWallMs'>): Promise<Pick<SettingChanged, 'later'>> {
    const { agent, words } = this.#ports;
    // It applies even if it cannot be stored.
    await this.#notifier.settings.set(change).finally(() => this.#notifier.onSettings());
    const others = agent.status().peers.filter(({ reach }) => reach !== 'self');
    const away = others.filter(({ id, connected }) => !connected || !words.understands(id));
    return { later: away.map(({ node }) => node) };
  }

  async #testOne(channel: string, by: string): Promise<ChannelTest> {
    const { around, channels } = this.#notifier;
    const wallMs = Date.now();
    const text = `this is a test${by === '' ? '' : ` by ${by}`}, sent from ${around.node}`;
    const { key, code, hint } = factOf(
      { id: 'test', severity: 'warning', text, sinceWallMs: wallMs },
      around,
    );
    const id = this.#notifier.newId();
    const begin: Message = {
      ...this.#notifier.sender(),
      ...{ id, beginId: id, key, code, hint, text, wallMs, sinceWallMs: wallMs },
      ...{ kind: 'begin', severity: 'warning', module: null, story: [], isTest: true },
    };
    let answer = '';
    for (const message of [begin, { ...begin, id: `${id}.end`, kind: 'end' } as const]) {
      const outcome = await channels.deliver(channel, [message]).catch(asDeliveryError);
      const error = typeof outcome === 'string' ? null : outcome;
      answer = typeof outcome === 'string' ? outcome : outcome.message;
      channels.note(channel, [message], answer, error);
      if (error !== null) return { channel, ok: false, answer };
    }
    return { channel, ok: true, answer };
  }
}
