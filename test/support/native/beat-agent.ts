/**
 * A minimal agent for tests. It takes its configuration from $BEAT_CONFIG and commands as JSON
 * lines from stdin, and prints events and answers as JSON lines on stdout.
 */
import { createInterface } from 'node:readline';
import { openBeat, type BeatConfig, type BeatModule } from '../../../src/native/beat.ts';
import type { OfferOrder } from '../../../src/native/beat-offers.ts';

export type AgentCommand =
  | { readonly op: 'announce'; readonly modules: readonly AgentModule[] }
  | { readonly op: 'announced' }
  | { readonly op: 'offers'; readonly offers: readonly OfferOrder[] }
  | { readonly op: 'stats' }
  | { readonly op: 'ready' }
  | { readonly op: 'block'; readonly ms: number }
  | { readonly op: 'configure'; readonly config: AgentConfig }
  | { readonly op: 'exit'; readonly code: number };

/** BeatModule and BeatConfig in a form that JSON can represent. */
export type AgentModule = Omit<BeatModule, 'viewMembers'> & {
  readonly viewMembers: string;
  /** Replaces the lease with that of a farm which does without the echoes of these nodes. */
  readonly spoken?: string;
};
export type AgentConfig = Omit<BeatConfig, 'key' | 'otherKey'> & {
  readonly key: string;
  readonly otherKey?: string;
};

function say(record: unknown): void {
  const json = JSON.stringify(record, (_, value: unknown) =>
    typeof value === 'bigint' ? value.toString() : value,
  );
  process.stdout.write(`${json}\n`);
}

const configOf = (config: AgentConfig): BeatConfig => ({
  ...config,
  key: Buffer.from(config.key, 'hex'),
  otherKey: config.otherKey === undefined ? null : Buffer.from(config.otherKey, 'hex'),
});

const moduleOf = ({ spoken, ...module }: AgentModule): BeatModule => ({
  ...module,
  viewMembers: BigInt(module.viewMembers),
  lease: spoken === undefined ? module.lease : { rule: 'view', spoken: BigInt(spoken) },
});

process.on('SIGTERM', () => {
  say({ kind: 'stopping' });
  process.exit(0);
});
say({ kind: 'started', pid: process.pid });
const beat = openBeat();
beat.onLost(() => process.exit(70));
beat.onEvents((events) => {
  for (const event of events) say(event);
});
beat.offers?.onReport((reports) => say({ kind: 'offers', reports }));
beat.configure(configOf(JSON.parse(process.env['BEAT_CONFIG'] ?? '') as AgentConfig));
setInterval(() => beat.confirm(), 50);
createInterface({ input: process.stdin }).on('line', (line) => {
  const command = JSON.parse(line) as AgentCommand;
  switch (command.op) {
    case 'announce':
      beat.announce(command.modules.map(moduleOf));
      break;
    case 'announced':
      void beat.announced().then(() => say({ kind: 'announced' }));
      break;
    case 'offers':
      beat.offers?.order(command.offers);
      break;
    case 'stats':
      say({ kind: 'stats', nowMs: beat.nowMs(), stats: beat.stats() });
      break;
    case 'ready':
      beat.ready();
      break;
    case 'block':
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, command.ms);
      break;
    case 'configure':
      beat.configure(configOf(command.config));
      void beat.configured?.().then(() => say({ kind: 'configured' }));
      break;
    case 'exit':
      process.exit(command.code);
  }
});
