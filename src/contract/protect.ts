/**
 * Turns services that run into a mirror or a farm, and back. The server that is asked has the data that counts.
 *
 *   POST /protect/plan     ProtectOrder -> ProtectPlan       changes nothing
 *   POST /protect          ProtectOrder -> Protected         returns when all servers are ready
 *   GET  /protect          -> ProtectProgress[]              the orders that are under way
 *   GET  /guests           -> RunningGuest[]                 the virtual machines that run here
 *   POST /unprotect        UnprotectOrder -> Unprotected
 */
import type { ServicePort } from '../core/checks/services.ts';
import type { ErrorRecord } from '../errors.ts';
import type { Protection } from './protection.ts';

export interface ProtectOrder {
  /** The systemd units, in the order in which they start. */
  readonly units: readonly string[];
  /** Instead of units and addresses: the name of a virtual machine that libvirt runs. */
  readonly vm?: string | undefined;
  /** Empty if the order adds to the module that one of the units already has. */
  readonly vips: readonly string[];
  /** How clients arrive, such as `route` or `balancer:9010`. The default is `arp`. */
  readonly arrival?: string | undefined;
  /** Directories to replicate in addition to those that are found. */
  readonly dirs?: readonly string[] | undefined;
  /** Directories to replicate as volumes, whether or not they are found. */
  readonly volumes?: readonly string[] | undefined;
  /** The size of each of them, such as `20G`. By default, each has room for twice its files. */
  readonly volumeSize?: string | undefined;
  /** Directories that are found, but are to stay on each server. */
  readonly ignore?: readonly string[] | undefined;
  /** By default, the preset decides, and an unknown application becomes a mirror. */
  readonly farm?: boolean | undefined;
  /** All servers of the cluster by default. The one that is asked is always among them. */
  readonly servers?: readonly string[] | undefined;
  /** The port that shows whether the application is ready. An existing module changes to it. */
  readonly port?: number | undefined;
  /** The path or the URL of an HTTP request that shows whether it is healthy. */
  readonly health?: string | undefined;
  /** Instead of `health`: a shell command that succeeds while it is healthy. It runs as root. */
  readonly check?: string | undefined;
  /** The name of a preset, or `none`. By default, it is recognised from the units. */
  readonly preset?: string | undefined;
  readonly module?: string | undefined;
  /** Installs the packages and locales that the other servers lack. */
  readonly install?: boolean | undefined;
  /** How quickly a silent server of a mirror counts as failed. */
  readonly timing?: 'default' | 'fast' | 'vm' | 'wan' | undefined;
}

/** Matches the units that each server needs for itself, and that `protect` therefore refuses. */
export const ofServer =
  /^(?:holdfast(?:-witness)?|systemd-.*|dbus|sshd?|networking|NetworkManager)\.(?:service|socket)$|^(?:basic|sysinit|multi-user|graphical|network.*)\.target$/;

/** A directory that is to be replicated. */
export interface PlannedDirectory {
  /** Its path without links. */
  readonly path: string;
  /** How it was found, such as `StateDirectory=`. */
  readonly source: string;
  /** Present if it becomes a volume, whose image of that size lies in `store`. */
  readonly volume?: { readonly store: string; readonly bytes: number };
}

/** A virtual machine that libvirt runs. */
export interface RunningGuest {
  readonly name: string;
  /** The module that protects it. */
  readonly module: string | null;
}

/** A virtual machine that is to be protected. */
export interface PlannedGuest {
  readonly name: string;
  /** The replicated folder that gets its definition. */
  readonly folder: string;
  /** `name` is what libvirt calls the file. One that is not moved is copied. */
  readonly files: readonly {
    readonly name: string;
    readonly from: string;
    readonly to: string;
    readonly isMoved: boolean;
  }[];
  /** False if a planned move shuts it down and boots it. */
  readonly keepsMemory: boolean;
}

/** What `protect` has found, and what it would do. */
export interface ProtectPlan {
  readonly module: string;
  /** True if the module exists already, so that nothing is to be done. */
  readonly exists: boolean;
  readonly mode: 'mirror' | 'farm';
  readonly preset: string | null;
  /** The first one is the server whose data counts. */
  readonly servers: readonly string[];
  readonly vips: readonly string[];
  readonly units: readonly string[];
  readonly users: readonly string[];
  readonly ports: readonly ServicePort[];
  readonly directories: readonly PlannedDirectory[];
  readonly guest?: PlannedGuest;
  /** Null if nothing is replicated. */
  readonly ack: 'fsync' | 'strict' | null;
  /** Describes the health gate, and then the other checks. Servers before 0.3.0 omit it. */
  readonly checks?: readonly string[];
  /** A command with which a client can try the application, if its preset has one. */
  readonly client?: string;
  /** One sentence for each change. */
  readonly steps: readonly string[];
  /** What the operator should know. */
  readonly notes: readonly string[];
  /** The order is refused unless this is empty. */
  readonly obstacles: readonly ErrorRecord[];
  /** The userconfig.xml of the module. */
  readonly xml: string;
}

/** Fills in the `client` of a preset. In a URL, an IPv6 address needs brackets. */
export const clientCommand = (command: string, vip: string, port: number | string): string =>
  command
    .replaceAll('://%VIP%', vip.includes(':') ? '://[%VIP%]' : '://%VIP%')
    .replaceAll('%VIP%', () => vip)
    .replaceAll('%PORT%', String(port));

/** How far an order to protect has come. */
export interface ProtectProgress {
  readonly module: string;
  readonly step: 'prepare' | 'start' | 'copy' | 'inspect' | 'undo';
  /** The step and its figures in words. */
  readonly text: string;
  /** Null except during the first copy. */
  readonly copy: { readonly sentBytes: number; readonly leftBytes: number } | null;
}

/** Picks the progress of one order. It waits for an earlier one only until that begins its first copy. */
export function progressOf(
  module: string,
  all: readonly ProtectProgress[],
): ProtectProgress | undefined {
  const now =
    all.find((one) => one.module === module) ??
    all.find(({ step }) => step !== 'copy' && step !== 'inspect');
  if (now === undefined || now.module === module) return now;
  const text = `waiting for the earlier order to protect ${now.module}`;
  return { module, step: 'prepare', text, copy: null };
}

/** The result of `protect`. */
export interface Protected {
  readonly changed: boolean;
  readonly module: string;
  readonly plan: ProtectPlan;
  /** The verdict; null after a dry run, or if the inspection has failed. */
  readonly protection: Protection | null;
}

export interface UnprotectOrder {
  /** A module, or one of its units. */
  readonly name: string;
  /** Continues without the servers that do not answer. */
  readonly force?: boolean | undefined;
}

/** The result of `unprotect`. */
export interface Unprotected {
  readonly changed: boolean;
  readonly module: string;
  /** The server with the newest data of a mirror, on which its services now run. Null for a farm. */
  readonly server: string | null;
  /** The virtual machine that the module protected. */
  readonly guest?: string;
  /** What has been done, and what is left to the operator. */
  readonly notes: readonly string[];
}
