/** Keeps the routes of `<float>` on the server that holds its addresses, and on no other. */
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as z from 'zod';
import type { RouteConfig } from '../../config/float-model.ts';
import { alertId } from '../../messages/alert-ids.ts';
import { execute } from '../../system/spawn.ts';
import { keepForNext, Kept } from '../state/runtime.ts';
import type { TrackPorts } from './tracks.ts';

type RoutePorts = Pick<TrackPorts, 'paths' | 'node' | 'alert' | 'links'>;

/** Marks our routes, so that an equal one of the administrator is never deleted. */
const protocol = '213';
const retryMs = 2000;
/** A network manager may delete routes that it does not know. */
const repairMs = 10_000;
const commandMs = 5000;

/** Returns why the kernel has refused, or null. `prepend` keeps other routes to the same network. */
async function change(verb: 'prepend' | 'delete', route: string): Promise<string | null> {
  const args = ['route', verb, 'proto', protocol, ...route.split(' ')];
  const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' };
  const { error, stderr } = await execute('ip', args, { env, timeout: commandMs });
  // If `ip` refuses to delete a route, then that route, its device or its table does not exist.
  const isDone =
    verb === 'delete' ? typeof error?.code === 'number' : stderr.includes('File exists');
  if (error === null || isDone) return null;
  const why = stderr.split('\n')[0] || error.message;
  return `"${route}" cannot be ${verb === 'delete' ? 'deleted' : 'added'}: ${why}`;
}

export class FloatingRoutes {
  readonly #module: string;
  readonly #ports: RoutePorts;
  /** The routes that may be in the kernel. Each is noted before it is added, for the next agent. */
  readonly #kept: Kept<string[]>;
  readonly #present: Set<string>;
  #wanted: readonly string[] | null = null;
  #done = Promise.resolve();
  #isDue = false;
  #timer: NodeJS.Timeout | undefined;
  #unsubscribe = (): void => {};

  constructor(module: string, ports: RoutePorts) {
    this.#module = module;
    this.#ports = ports;
    this.#kept = new Kept(
      join(ports.paths.run, 'modules', `${module}.routes`),
      z.array(z.string()),
    );
    this.#present = new Set(this.#kept.read());
  }

  /** Adds those of these routes that apply to this server, and deletes all others of the module. */
  set(routes: readonly RouteConfig[] = []): void {
    const { node, links } = this.#ports;
    const wanted = routes.filter(({ host }) => (host ?? node) === node).map(({ to }) => to);
    if (wanted.join('\n') === this.#wanted?.join('\n')) return;
    this.abandon();
    this.#wanted = wanted;
    // The kernel drops routes together with their device or their source address.
    if (wanted.length > 0) this.#unsubscribe = links.subscribe(() => this.#schedule());
    this.#schedule();
  }

  /** Resolves when the last order has been tried. */
  get done(): Promise<void> {
    return this.#done;
  }

  /** Leaves the routes as they are until the next order. */
  abandon(): void {
    this.#wanted = null;
    this.#unsubscribe();
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    // Starting a process takes time, so a takeover first sends its messages.
    this.#done = this.#done.then(() => nextTurn()).then(() => this.#reconcile());
  }

  async #reconcile(): Promise<void> {
    this.#isDue = false;
    clearTimeout(this.#timer);
    const wanted = this.#wanted;
    if (wanted === null || wanted.length + this.#present.size === 0) return;
    const failures: string[] = [];
    for (const route of [...this.#present].filter((one) => !wanted.includes(one)).reverse()) {
      const failure = await change('delete', route);
      if (failure === null) this.#present.delete(route);
      else failures.push(failure);
    }
    for (const route of wanted) this.#present.add(route);
    const module = this.#module;
    keepForNext(module, this.#ports.alert, () => this.#kept.write([...this.#present]));
    for (const route of wanted) {
      const failure = await change('prepend', route);
      if (wanted !== this.#wanted) return;
      if (failure !== null) failures.push(failure);
    }
    const hasFailed = failures.length > 0;
    const text = `${module}: the route ${failures[0]}`;
    this.#ports.alert(alertId('floatRoute', { module }), hasFailed, 'warning', text);
    this.#timer = setTimeout(() => this.#schedule(), hasFailed ? retryMs : repairMs).unref();
  }
}
