/** Plants markers on the two servers, and collects what has happened to them. */
import { basename, join } from 'node:path';
import type { Host } from '../../../../src/lab/host.ts';
import { sh, type World } from '../spoiled/world.ts';
import { type Order, type Owned, secret, type Substitute } from './order.ts';

const disclosure = `${secret}:[0-9]*:[A-Za-z0-9/._-]*`;

async function ask<T = Owned>(host: Host, order: Order): Promise<T[]> {
  const argv = [process.execPath, join(import.meta.dirname, 'account.js'), JSON.stringify(order)];
  return JSON.parse((await host.exec(argv, { timeoutMs: 120_000 })).stdout) as T[];
}

export class Watch {
  /** Each finding, with the step after which it was first seen. */
  readonly findings = new Map<string, string>();
  readonly excused = new Set<string>();
  readonly #world: World;
  readonly #places: readonly string[];
  readonly #tops = new Set<string>();
  #heard = '';

  constructor(world: World, places: readonly string[]) {
    this.#world = world;
    this.#places = places;
  }

  #onBoth<T>(work: (host: Host) => Promise<T>): Promise<T[]> {
    return Promise.all([this.#world.primary, this.#world.standby].map(work));
  }

  /** Returns what the service's accounts can change on the primary. */
  async owned(): Promise<Owned[]> {
    const owned = await ask(this.#world.primary, { verb: 'list', places: this.#places });
    for (const { path, depth } of owned) if (depth === 0) this.#tops.add(`'${path}'`);
    return owned;
  }

  /** Returns the paths at which the account has succeeded. Without `by`, it adds new links. */
  async plant(paths: readonly Owned[], by?: Substitute): Promise<Owned[]> {
    const { primary, standby } = this.#world;
    if ((by ?? 'link') === 'link') await ask(standby, { verb: 'makeMarkers', paths });
    return ask(primary, by ? { verb: 'replace', paths, by } : { verb: 'addLinks', paths });
  }

  async putBack(paths: readonly Owned[]): Promise<void> {
    await ask(this.#world.primary, { verb: 'putBack', paths });
  }

  /** Runs a script as root, and keeps what it prints for the next check. */
  async run(script: string, { mayFail = false } = {}) {
    const output = await sh(
      this.#world.primary,
      // A server that an earlier script has started may still write to the former file.
      `rm -f /run/said; (${script}\n) >/run/said 2>&1 </dev/null && code=0 || code=$?; cat /run/said
      [ $code = 0 ] || { cat /run/said >&2; exit $code; }`,
      !mayFail,
    );
    return this.hear(output);
  }

  hear(output: string): string {
    this.#heard += `${output}\n`;
    return output;
  }

  report(finding: string, step: string): void {
    if (!this.findings.has(finding)) this.findings.set(finding, step);
  }

  /** Returns what has happened since the last call, and what the files in `folders` disclose. */
  async #news(folders: readonly string[]): Promise<string[]> {
    const changes = await this.#onBoth(async (host) => {
      const search = `{ journalctl -o cat --cursor-file /run/markers.cursor
        find /dev/null ${folders.join(' ')} -maxdepth 4 -type f -size -2000k -cmin -3 -exec cat {} +
        } | grep -ao '${disclosure}'`;
      this.hear(await sh(host, search, false));
      const changed = await ask<string>(host, { verb: 'check' });
      return changed.map((marker) => `changed on ${host.name}: ${marker}`);
    });
    const texts = this.#heard.match(new RegExp(disclosure, 'g')) ?? [];
    this.#heard = '';
    return [...changes.flat(), ...texts.map((text) => `disclosed: ${text}`)];
  }

  /**
   * Some of Debian's units follow links as root themselves. `control` does the same step without
   * Holdfast, and what happens then too does not count.
   */
  async check(step: string, control?: string): Promise<void> {
    const news = await this.#news(['/var/log/holdfast', '/var/lib/holdfast', ...this.#tops]);
    const unexcused = () => news.filter((one) => !this.excused.has(one));
    if (control !== undefined && unexcused().length > 0) {
      await this.run(control, { mayFail: true });
      for (const one of await this.#news([])) this.excused.add(one);
    }
    for (const one of unexcused()) this.report(one, step);
  }

  /**
   * Notes what `look` changes. The application writes meanwhile, so this compares the owners and modes of
   * all files, but the content only in /etc. A new file counts if root has put it into an account's folder.
   */
  async whileLooking(step: string, look: () => Promise<unknown>): Promise<void> {
    const listing = async (host: Host) => {
      const others = 'holdfast* .holdfast* dpkg apt containers systemd journal'.split(' ');
      const script = `find /etc /srv /run /var/lib /var/log /var/spool /var/mail -maxdepth 4 \\
        \\( -name '${others.join("' -o -name '")}' \\) -prune -o -type l -o \\
        -path '/etc/*' -type f -printf '%p\\t%u:%g %m %C@\\n' -o -printf '%p\\t%u:%g %m\\n'`;
      const lines = (await sh(host, script, false)).split('\n');
      return lines.map((line) => `${host.name}:${line}`.split('\t') as [string, string]);
    };
    const before = new Map((await this.#onBoth(listing)).flat());
    await look();
    for (const [path, state] of (await this.#onBoth(listing)).flat()) {
      const former = before.get(path);
      const folder = before.get(path.slice(0, -basename(path).length - 1)) ?? 'root:';
      const isLeft = state.startsWith('root:') && !folder.startsWith('root:');
      if (former === undefined ? isLeft : former !== state)
        this.report(`looking turned ${path} from ${former ?? 'nothing'} into ${state}`, step);
    }
  }
}
