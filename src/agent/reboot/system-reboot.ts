/**
 * Reboots this server. Only the agent that systemd runs as the real system's may do that: on any other, such as a
 * server of the lab or an agent that somebody started by hand, the same commands could reach the machine around it.
 */
import { readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import type { RebootWay } from '../../core/recovery/reboot.ts';
import { start } from '../../system/spawn.ts';

export interface Power {
  reboot(way: RebootWay): void;
  /** Leaves these steps to a process that outlives the agent, because a shutdown may hang after the agent's end. */
  leave(steps: readonly { readonly inMs: number; readonly way: RebootWay }[]): void;
}

/** What determines whether this agent may reboot the server. */
export interface SystemFacts {
  /** The unit file says that it is the one of the real system. */
  readonly isUnit: boolean;
  /** The pid namespace of the agent, as /proc/self/ns/pid names it. */
  readonly pidSpace: string;
  /** The name of process 1. */
  readonly init: string;
}

/** The first pid namespace of every Linux kernel (PROC_PID_INIT_INO). Containers and the lab have others. */
const firstPidSpace = 'pid:[4026531836]';
const trigger = '/proc/sysrq-trigger';
/** The letters by which the kernel knows what to do at once. */
const letters = { reset: 'b', panic: 'c' } as const;

/** Returns how to reboot this server, or why this agent must not do it. */
export function openPower(): Power | string {
  // For tests: a program that gets the way as its argument, in place of all real ones.
  const standIn = process.env['HOLDFAST_REBOOT_WITH'];
  if (standIn !== undefined) return new StandIn(standIn);
  const why = whyNoPower({
    isUnit: process.env['HOLDFAST_SYSTEM'] === 'yes',
    pidSpace: readlinkSync('/proc/self/ns/pid'),
    init: readFileSync('/proc/1/comm', 'utf8').trim(),
  });
  return why ?? new SystemPower();
}

export function whyNoPower({ isUnit, pidSpace, init }: SystemFacts): string | null {
  if (!isUnit) {
    return 'holdfast.service does not set HOLDFAST_SYSTEM=yes: copy the unit file of this version';
  }
  if (pidSpace !== firstPidSpace) return 'the agent runs in a container';
  return init === 'systemd' ? null : `process 1 is ${init} and not systemd`;
}

class SystemPower implements Power {
  reboot(way: RebootWay): void {
    if (way === 'reset' || way === 'panic') writeFileSync(trigger, letters[way]);
    else command(way === 'force' ? ['systemctl', 'reboot', '--force'] : ['systemctl', 'reboot']);
  }

  leave(steps: Parameters<Power['leave']>[0]): void {
    leaveTo(steps, (way) =>
      way === 'reset' || way === 'panic'
        ? `echo ${letters[way]} >${trigger}`
        : `systemctl reboot${way === 'force' ? ' --force' : ''}`,
    );
  }
}

class StandIn implements Power {
  readonly #program: string;

  constructor(program: string) {
    this.#program = program;
  }

  reboot(way: RebootWay): void {
    command([this.#program, way]);
  }

  leave(steps: Parameters<Power['leave']>[0]): void {
    leaveTo(steps, (way) => `'${this.#program}' ${way}`);
  }
}

/**
 * Starts a command from another thread: if the disk with the program does not answer, the thread that starts it hangs,
 * and the agent must still be able to take the next step.
 */
function command(argv: readonly string[]): void {
  const code = `
    const [program, ...args] = require('node:worker_threads').workerData;
    const options = { detached: true, stdio: 'ignore' };
    require('node:child_process').spawn(program, args, options).on('error', () => {}).unref();
  `;
  new Worker(code, { eval: true, workerData: argv }).on('error', () => undefined).unref();
}

function leaveTo(
  steps: Parameters<Power['leave']>[0],
  commandOf: (way: RebootWay) => string,
): void {
  let passedMs = 0;
  const lines = steps.map(({ inMs, way }) => {
    const waitMs = inMs - passedMs;
    passedMs = inMs;
    // No command may hold up the next one.
    return `sleep ${(waitMs / 1000).toFixed(3)}; ${commandOf(way)} &`;
  });
  if (lines.length === 0) return;
  const options = { detached: true, stdio: 'ignore' } as const;
  start('/bin/sh', ['-c', lines.join('\n')], options)
    .on('error', () => undefined)
    .unref();
}
