/**
 * Lists what is in force on this server, whichever file should have produced it: what it has, and
 * what of that the application needs while it serves here. This blocks, so it runs in a subprocess.
 */
import { readdirSync } from 'node:fs';
import type { Stock } from '../../contract/protection.ts';
import { inForce, stocksOf } from '../../core/protection/needs.ts';
import { answerOf } from '../../system/answer.ts';
import { ownAddresses } from '../../system/own-interfaces.ts';
import { forwardingRules } from '../firewall/forwarding.ts';
import { readRulesets } from '../firewall/rulesets.ts';
import { type Entry, wasRead } from '../observation/usage.ts';
import { checksumOf } from './checksums.ts';
import { isWithin, orNull, textOf } from '../places.ts';

export interface Workload {
  /** Empty unless the application serves here. */
  readonly pids: readonly string[];
  readonly isServing: boolean;
  readonly isGateway: boolean;
  /** The ids of its units, and their commands and working directories, in one text. */
  readonly commands: string;
  readonly dirs: readonly string[];
  readonly used: readonly Entry[];
  /** The virtual IPs of all modules. Rules name them alike on each server, whichever has them. */
  readonly vips?: readonly string[] | undefined;
  readonly key: string;
}

interface Container {
  readonly Image: string;
  readonly Config: { readonly Image: string; readonly Labels: Record<string, string> | null };
  readonly Mounts: readonly { readonly Source: string }[];
}

const profiles = '/sys/kernel/security/apparmor/policy/profiles';
const namesIn = (folder: string): string[] => orNull(() => readdirSync(folder)) ?? [];
const digestOf = (key: string, text: string): string => checksumOf(key, text).slice(-12);

/** Returns the program that manages the containers which the commands run, unless that moves with them. */
export const engineOf = (commands: string): string | null =>
  /\/dockerd\s/.test(commands)
    ? null
    : (/[\s/](docker|podman)(?:-compose)?\s/.exec(commands)?.[1] ?? null);

/** Any other key that the application reads is kept equal. */
function hostKeys({ used, key, isServing }: Workload): Stock[] {
  const ofSsh = namesIn('/etc/ssh').filter((name) => /^ssh_host_.*key$/.test(name));
  const paths = [...ofSsh.map((name) => `/etc/ssh/${name}`), '/etc/krb5.keytab'];
  const named = (path: string): string => `${path}=${digestOf(key, textOf(path))}`;
  const read = paths.filter((path) => isServing && wasRead(used, path));
  return stocksOf(inForce.key, paths.map(named), read.map(named));
}

async function images({ commands, dirs, isServing }: Workload): Promise<Stock[]> {
  const engine = engineOf(commands);
  if (engine === null) return [];
  // An engine that does not answer has no image with which a takeover could start.
  const ask = (...args: string[]) => answerOf(engine, args, { timeout: 15_000 }).catch(() => '');
  const named = (name: string, id: string): string => {
    const short = name.replace(/^(?:docker\.io\/|localhost\/)?(?:library\/)?|:latest$/g, '');
    return `${/@|sha256:/.test(name) ? '' : short}=${id.replace('sha256:', '').slice(0, 12)}`;
  };
  const listed = await ask('images', '--no-trunc', '--format={{.Repository}}:{{.Tag}} {{.ID}}');
  const has = [...listed.matchAll(/^(\S+) (\S+)$/gm)].flatMap(([, name = '', id = '']) => [
    named(name, id),
    named('', id),
  ]);
  const ids = isServing ? (await ask('ps', '--quiet')).match(/\w+/g) : null;
  const running = JSON.parse((ids && (await ask('inspect', ...ids))) || '[]') as Container[];
  const words = commands.split(/\s+/).map((word) => word.replace(/\/[^/]+\.ya?ml$/, ''));
  const owners = ['com.docker.compose.project.working_dir', 'PODMAN_SYSTEMD_UNIT'];
  const needs = running
    .filter(
      ({ Config, Mounts }) =>
        Mounts.some(({ Source }) => isWithin(Source, dirs)) ||
        [Config.Image, ...owners.map((name) => Config.Labels?.[name])].some(
          (word) => word && words.includes(word),
        ),
    )
    .map(({ Config, Image }) => named(Config.Image, Image));
  return stocksOf(inForce.image, has, needs);
}

async function routing(workload: Workload): Promise<Stock[]> {
  const { pids, commands, key, isServing, isGateway, vips = [] } = workload;
  const on = ['net.ipv4.ip_forward', 'net.ipv6.conf.all.forwarding']
    .filter((name) => textOf(`/proc/sys/${name.replaceAll('.', '/')}`).trim() === '1')
    .map((name) => `${name}=1`);
  if (on.length === 0) return [];
  const own = ownAddresses().flatMap(({ addr }) => (vips.includes(addr) ? [] : addr));
  const has = [...on, `firewall=${digestOf(key, forwardingRules(await readRulesets(), own))}`];
  const hasTunnel = (pid: string): boolean =>
    namesIn(`/proc/${pid}/fdinfo`).some((fd) => /^iff:/m.test(textOf(`/proc/${pid}/fdinfo/${fd}`)));
  const routes =
    isGateway || /\/(?:wg-quick|ipsec|charon\S*)\s/.test(commands) || pids.some(hasTunnel);
  return stocksOf(inForce.routing, has, isServing && routes ? has : []);
}

function appArmor({ pids }: Workload): Stock[] {
  const loaded = namesIn(profiles).map((folder) => {
    const [name, mode, ...sums] = ['name', 'mode', 'sha256', 'sha1'].map((file) =>
      textOf(`${profiles}/${folder}/${file}`).trim(),
    );
    return { label: `${name} (${mode})`, text: `${name}=${mode},${sums.join('').slice(0, 12)}` };
  });
  const labels = pids.map((pid) => textOf(`/proc/${pid}/attr/apparmor/current`).trim());
  const needs = loaded.filter(({ label }) => labels.includes(label));
  const texts = (all: typeof loaded) => all.map(({ text }) => text);
  return stocksOf(inForce.profile, texts(loaded), texts(needs));
}

export const stocksInForce = async (workload: Workload): Promise<Stock[]> => [
  ...hostKeys(workload),
  ...(await images(workload)),
  ...(await routing(workload)),
  ...appArmor(workload),
];
