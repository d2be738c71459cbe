import { agentErrors } from './errors/agent.ts';
import { arbiterErrors } from './errors/arbiter.ts';
import { backupErrors } from './errors/backup.ts';
import { backupRecoveryErrors } from './errors/backup-recovery.ts';
import { backupRestoreErrors } from './errors/backup-restore.ts';
import { backupViewErrors } from './errors/backup-view.ts';
import { channelErrors } from './errors/channels.ts';
import { cliErrors } from './errors/cli.ts';
import { clusterErrors } from './errors/cluster.ts';
import { configErrors } from './errors/config.ts';
import { dependencyErrors } from './errors/dependencies.ts';
import { dnsErrors } from './errors/dns.ts';
import { attachmentErrors } from './errors/attachments.ts';
import { guestErrors } from './errors/guest.ts';
import { inspectionErrors } from './errors/inspection.ts';
import { observationErrors } from './errors/observation.ts';
import { offerErrors } from './errors/offer.ts';
import { drillErrors } from './errors/drill.ts';
import { evacuationErrors } from './errors/evacuation.ts';
import { floatingErrors } from './errors/floating.ts';
import { doctorErrors } from './errors/doctor.ts';
import { floatSetupErrors } from './errors/float-setup.ts';
import { labErrors } from './errors/lab.ts';
import { loginErrors } from './errors/login.ts';
import { mirrorErrors } from './errors/mirror.ts';
import { moduleErrors } from './errors/module.ts';
import { nativeErrors } from './errors/native.ts';
import { notifyErrors } from './errors/notify.ts';
import { peopleErrors } from './errors/people.ts';
import { protectErrors } from './errors/protect.ts';
import { providerErrors } from './errors/provider.ts';
import { reachErrors } from './errors/reach.ts';
import { refusalErrors } from './errors/refusal.ts';
import { rehearsalErrors } from './errors/rehearsal.ts';
import { pathErrors } from './errors/path.ts';
import { riskErrors } from './errors/risk.ts';
import { routeErrors } from './errors/route.ts';
import { rollingErrors } from './errors/rolling.ts';
import { packageErrors } from './errors/package.ts';
import { setupErrors } from './errors/setup.ts';
import { keyErrors } from './errors/keys.ts';
import { serverErrors } from './errors/servers.ts';
import { syncErrors } from './errors/sync.ts';
import { traceErrors } from './errors/trace.ts';
import { tunnelErrors } from './errors/tunnel.ts';
import { vipErrors } from './errors/vip.ts';
import { volumeErrors } from './errors/volume.ts';

/**
 * The definition of an error: a sentence with {placeholders}, and what the operator can do about
 * it. The files in src/errors/ contain the entries, and this file combines them into one registry.
 */
export interface ErrorSpec {
  readonly sentence: string;
  readonly hint: string;
  /** The exit code of the CLI. Default 1. */
  readonly exit?: number;
  /** The HTTP status of the API. Default 400. */
  readonly http?: number;
}

export const errorRegistry = {
  ...agentErrors,
  ...arbiterErrors,
  ...backupErrors,
  ...backupRecoveryErrors,
  ...backupRestoreErrors,
  ...backupViewErrors,
  ...channelErrors,
  ...cliErrors,
  ...clusterErrors,
  ...configErrors,
  ...dependencyErrors,
  ...dnsErrors,
  ...attachmentErrors,
  ...inspectionErrors,
  ...observationErrors,
  ...offerErrors,
  ...drillErrors,
  ...evacuationErrors,
  ...floatingErrors,
  ...doctorErrors,
  ...floatSetupErrors,
  ...labErrors,
  ...loginErrors,
  ...mirrorErrors,
  ...moduleErrors,
  ...nativeErrors,
  ...notifyErrors,
  ...peopleErrors,
  ...protectErrors,
  ...providerErrors,
  ...reachErrors,
  ...refusalErrors,
  ...rehearsalErrors,
  ...riskErrors,
  ...pathErrors,
  ...rollingErrors,
  ...routeErrors,
  ...setupErrors,
  ...packageErrors,
  ...serverErrors,
  ...keyErrors,
  ...syncErrors,
  ...traceErrors,
  ...tunnelErrors,
  ...vipErrors,
  ...volumeErrors,
  ...guestErrors,
} as const satisfies Record<string, ErrorSpec>;

export type ErrorCode = keyof typeof errorRegistry;

/** The place in a file to which an error refers. */
export interface ErrorPlace {
  readonly file: string;
  readonly line: number;
  /** The attribute on that line that is wrong, if it is known. */
  readonly attribute?: string;
}

/** An error in the API and in the output of `--json`. */
export interface ErrorRecord {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  readonly file?: string;
  readonly line?: number;
  /** The attribute on that line that is wrong, if it is known. */
  readonly attribute?: string;
}

type PlaceholderOf<Text extends string> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Name | PlaceholderOf<Rest>
  : never;

/**
 * The values for the placeholders in the sentence and the hint of a code. If the code is known only
 * at run time, any names are allowed.
 */
export type ErrorValues<Code extends ErrorCode> = Readonly<
  Record<
    ErrorCode extends Code
      ? string
      : PlaceholderOf<(typeof errorRegistry)[Code]['sentence' | 'hint']>,
    string | number
  >
>;

/** An operating error with a code from the registry. Programming errors are assertions instead. */
export class HoldfastError<Code extends ErrorCode = ErrorCode> extends Error {
  readonly code: Code;
  readonly values: Readonly<Record<string, string | number>>;
  readonly hint: string;
  readonly exit: number;
  readonly http: number;
  readonly place: ErrorPlace | null;

  constructor(
    code: Code,
    values?: ErrorValues<Code>,
    place: ErrorPlace | null = null,
    cause?: unknown,
  ) {
    const spec: ErrorSpec = errorRegistry[code];
    super(fill(spec.sentence, values ?? {}), cause === undefined ? undefined : { cause });
    this.name = 'HoldfastError';
    this.code = code;
    this.values = values ?? {};
    this.hint = fill(spec.hint, values ?? {});
    this.exit = spec.exit ?? 1;
    this.http = spec.http ?? 400;
    this.place = place;
  }

  /** Formats the error on one line for the CLI and the log: `error[CODE] file:line: sentence`. */
  line(severity: 'error' | 'warning' = 'error'): string {
    const at = this.place === null ? '' : `${this.place.file}:${this.place.line}: `;
    return `${severity}[${this.code}] ${at}${this.message}`;
  }

  toRecord(): ErrorRecord {
    return {
      code: this.code,
      message: this.message,
      hint: this.hint,
      ...this.place,
    };
  }
}

function fill(template: string, values: Readonly<Record<string, string | number>>): string {
  return template.replace(/\{(\w+)\}/g, (whole, name: string) =>
    name in values ? String(values[name]) : whole,
  );
}

/** Returns the message of anything that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Also returns where it was thrown, for errors that indicate a bug. */
export function stackOf(error: unknown): string {
  return (error instanceof Error ? error.stack : undefined) ?? messageOf(error);
}
