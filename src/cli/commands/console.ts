/** console …: who may use the web console, its certificate, and the provider that vouches for people. */
import { type Command, Option } from 'commander';
import type { OidcAccess } from '../../contract/answers/access.ts';
import type {
  ConsoleCertificate,
  Invitation,
  Person,
  Spread,
} from '../../contract/answers/users.ts';
import type { AgentClient, Call } from '../../client/client.ts';
import { HoldfastError } from '../../errors.ts';
import { readText } from '../files.ts';
import { duration, plural, table, timestamp, pendingText } from '../format.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { type Role, roles } from '../../contract/role.ts';

/** More links than this would hide the rest of the text. */
const linksShown = 8;

interface InviteOptions extends CommonOptions {
  readonly role?: Role;
}

interface CertificateOptions extends CommonOptions {
  readonly renew?: boolean;
}

interface OidcOptions extends CommonOptions {
  readonly clientId?: string;
  readonly clientSecretFile?: string;
  readonly groupsClaim: string;
  readonly role: readonly string[];
}

/** Adds `console …`. */
export function consoleCommands(program: Command, run: Run): void {
  const console = program
    .command('console')
    .description('manage who may use the web console, which every server offers');
  inviteCommand(console, run);
  peopleCommand(console, run);
  personCommand(console, run, 'remove', 'remove somebody; their sessions end within seconds', {
    call: (path) => ({ method: 'DELETE', path }),
    done: (name) => `${name} can no longer use the console`,
    advise: adviseOnAdmins,
  });
  roleCommand(console, run);
  personCommand(console, run, 'logout', 'end all sessions of somebody', {
    call: (path) => ({ method: 'POST', path: `${path}/logout`, json: {} }),
    done: (name) => `${name} has been logged out`,
  });
  certificateCommand(console, run);
  oidcCommand(console, run);
}

const at = (name: string): string => `/people/${encodeURIComponent(name)}`;
const certificatePath = '/cluster/console/certificate';
const oidcPath = '/cluster/console/oidc';

function inviteCommand(console: Command, run: Run): void {
  const command = withJson(
    console
      .command('invite')
      .description(
        'print a link with which somebody chooses a password; also for those who have forgotten theirs',
      ),
  )
    .argument('<name>', 'the name with which the person will log in, such as "Anna Berg"')
    .addOption(
      new Option(
        '--role <role>',
        'monitor: sees everything; control: also starts, stops and moves modules; admin: everything, which is as much as root (default: admin for the first person, monitor for the others; people who have a role keep it)',
      ).choices(roles),
    );
  act(run, command, async (options: InviteOptions, name = '') => {
    const client = run.io.connect();
    const json = options.role === undefined ? {} : { role: options.role };
    const call = { method: 'POST', path: `${at(name)}/invitation`, json } as const;
    const invitation = await client.ask<Invitation>(call);
    if (options.json === true) {
      printJson(run.io, invitation);
      return;
    }
    const certificate = await client.ask<ConsoleCertificate>({
      method: 'GET',
      path: certificatePath,
    });
    run.io.out(invitationText(invitation, certificate, run.io.nowMs()));
  });
}

function invitationText(
  invitation: Invitation,
  certificate: ConsoleCertificate,
  nowMs: number,
): string {
  const { name, role, links, expiresWallMs, fingerprint, pending } = invitation;
  const more = links.length - linksShown;
  const paragraphs = [
    `${name} (${role}) can log in to the console after choosing a password. Any of these links works, once, for ${minutes(expiresWallMs - nowMs)}:`,
    links
      .slice(0, linksShown)
      .map((link) => `  ${link}`)
      .join('\n') + (more > 0 ? `\n  and on ${more} further addresses` : ''),
  ];
  if (certificate.from === 'own') {
    paragraphs.push(
      'The browser will warn that it does not know the certificate: "Your connection is not private" or "Potential Security Risk Ahead". Before you continue there, compare the SHA-256 fingerprint that it shows for the certificate with this one:',
      `  ${fingerprint}`,
      'It is the same on all servers. A certificate of your own in /etc/holdfast/console/cert.pem and key.pem avoids the warning.',
    );
  }
  paragraphs.push(
    'If no page opens, a firewall may keep browsers from the port that the links contain.',
  );
  return `${paragraphs.join('\n\n')}\n${pendingText(pending)}`;
}

const minutes = (ms: number): string => duration(Math.ceil(ms / 60_000) * 60_000);

function peopleCommand(console: Command, run: Run): void {
  const command = withJson(
    console.command('people').description('list the people who may use the console'),
  );
  act(run, command, async (options: CommonOptions) => {
    const people = await run.io
      .connect()
      .ask<readonly Person[]>({ method: 'GET', path: '/people' });
    if (options.json === true) printJson(run.io, people);
    else run.io.out(peopleText(people, run.io.nowMs()));
  });
}

function peopleText(people: readonly Person[], nowMs: number): string {
  if (people.length === 0) {
    return 'nobody has been invited yet; `holdfast console invite NAME` invites the first administrator\n';
  }
  const rows = people.map(({ name, role, hasPassword, invitedUntilWallMs }) => [
    name,
    role,
    hasPassword ? 'yes' : 'no',
    invitedUntilWallMs === null ? '' : `for ${minutes(invitedUntilWallMs - nowMs)}`,
  ]);
  return table(['NAME', 'ROLE', 'PASSWORD', 'INVITED'], rows, false);
}

/** Adds a command that has only a name as its argument, and changes something about that person. */
function personCommand(
  console: Command,
  run: Run,
  verb: string,
  description: string,
  order: {
    readonly call: (path: string) => Call;
    readonly done: (name: string) => string;
    readonly advise?: (client: AgentClient) => Promise<string>;
  },
): void {
  const command = withJson(console.command(verb).description(description)).argument(
    '<name>',
    'the name of the person, as `console people` shows it',
  );
  act(run, command, async (options: CommonOptions, name = '') => {
    const client = run.io.connect();
    tellDone(run, options, order.done(name), await client.ask(order.call(at(name))));
    if (options.json !== true) run.io.out((await order.advise?.(client)) ?? '');
  });
}

/** Returns what to do if people remain but none of them is an administrator, and otherwise an empty text. */
async function adviseOnAdmins(client: AgentClient): Promise<string> {
  const people = await client.ask<readonly Person[]>({ method: 'GET', path: '/people' });
  if (people.length === 0 || people.some(({ role }) => role === 'admin')) return '';
  return (
    'None of the people who remain is an administrator of the console. ' +
    '`holdfast console invite NAME --role admin` invites one.\n'
  );
}

function tellDone(run: Run, options: CommonOptions, text: string, answer: Spread): void {
  if (options.json === true) printJson(run.io, answer);
  else run.io.out(`${text}\n${pendingText(answer.pending)}`);
}

function roleCommand(console: Command, run: Run): void {
  const command = withJson(
    console.command('role').description('give somebody another role, and end their sessions'),
  )
    .argument('<name>', 'the name of the person, as `console people` shows it')
    .argument('<role>', `one of ${roles.join(', ')}`);
  act(run, command, async (options: CommonOptions, name = '', word) => {
    const role = roleOf(word, 'console role');
    const call = { method: 'PUT', path: at(name), json: { role } } as const;
    const client = run.io.connect();
    tellDone(run, options, `${name} is ${role}`, await client.ask(call));
    if (options.json !== true) run.io.out(await adviseOnAdmins(client));
  });
}

/** Throws HF-CLI-005. */
function roleOf(word: string | undefined, command: string): Role {
  const role = roles.find((one) => one === word);
  if (role !== undefined) return role;
  const expected = `one of ${roles.join(', ')}`;
  throw new HoldfastError('HF-CLI-005', { value: word ?? '', expected, command });
}

function certificateCommand(console: Command, run: Run): void {
  const command = withJson(
    console
      .command('certificate')
      .description('show the certificate of the console, with the fingerprint that browsers show'),
  ).option(
    '--renew',
    'replace it on all servers; everybody has to log in again, and browsers will ask about it',
  );
  act(run, command, async (options: CertificateOptions) => {
    const client = run.io.connect();
    const call: Call =
      options.renew === true
        ? { method: 'POST', path: certificatePath, json: {} }
        : { method: 'GET', path: certificatePath };
    const found = await client.ask<ConsoleCertificate & Partial<Spread>>(call);
    if (options.json === true) printJson(run.io, found);
    else run.io.out(certificateText(found) + pendingText(found.pending ?? []));
  });
}

function certificateText(certificate: ConsoleCertificate): string {
  const { fingerprint, from, expiresWallMs, missing, pem } = certificate;
  if (fingerprint === '') {
    return 'the console has no certificate yet; `holdfast console invite NAME` creates it\n';
  }
  const origin =
    from === 'own'
      ? 'made by the cluster, and the same on all servers'
      : 'from /etc/holdfast/console on this server';
  const lack =
    missing.length === 0
      ? ''
      : `It does not contain ${missing.join(', ')}, so browsers warn there even if they know it.${
          from === 'own'
            ? ' `holdfast console certificate --renew` adds them, and everybody has to log in again.'
            : ''
        }\n`;
  return (
    `SHA-256  ${fingerprint}\norigin   ${origin}\nexpires  ${timestamp(expiresWallMs)}\n` +
    `${lack}\n${pem}`
  );
}

function oidcCommand(console: Command, run: Run): void {
  const command = withJson(
    console
      .command('oidc')
      .description(
        'let an OpenID Connect provider vouch for people, or show which one does; register URL/console/oidc/callback there for each URL of the console',
      ),
  )
    .argument('[issuer]', 'the URL of the provider, or "off"')
    .option('--client-id <id>', 'the id under which the provider knows this console')
    .option(
      '--client-secret-file <file>',
      'a file with the secret that belongs to it, or "-" for standard input',
    )
    .option('--groups-claim <claim>', 'the claim that lists the groups of a person', 'groups')
    .addOption(
      new Option(
        '--role <group=role>',
        'the role of a group at the provider; repeat the option for each group',
      )
        .argParser((text: string, before: readonly string[]) => [...before, text])
        .default([], 'none'),
    );
  act(run, command, async (options: OidcOptions, issuer) => {
    const client = run.io.connect();
    if (issuer === undefined) {
      const found = await client.ask<OidcAccess | null>({ method: 'GET', path: oidcPath });
      if (options.json === true) printJson(run.io, found);
      else run.io.out(oidcText(found));
      return;
    }
    const provider = issuer === 'off' ? null : await providerOf(issuer, options);
    const call = { method: 'PUT', path: oidcPath, json: { provider } } as const;
    const text =
      provider === null
        ? 'no provider vouches for people any more'
        : `${issuer} vouches for people in ${plural(Object.keys(provider.roles).length, 'group')}`;
    tellDone(run, options, text, await client.ask(call));
  });
}

/** Throws HF-CLI-005 if an option is missing or wrong. */
async function providerOf(issuer: string, options: OidcOptions): Promise<OidcAccess> {
  const command = 'console oidc';
  const { clientId, clientSecretFile, groupsClaim, role } = options;
  const refuse = (value: string, expected: string): HoldfastError =>
    new HoldfastError('HF-CLI-005', { value, expected, command });
  if (clientId === undefined) throw refuse(issuer, 'the provider together with --client-id');
  if (role.length === 0) throw refuse(issuer, 'at least one --role GROUP=ROLE');
  const pairs = role.map((text) => {
    const at = text.lastIndexOf('=');
    if (at < 1) throw refuse(text, 'GROUP=ROLE, such as --role operators=control');
    return [text.slice(0, at), roleOf(text.slice(at + 1), command)] as const;
  });
  const secret = clientSecretFile === undefined ? '' : await readText(clientSecretFile);
  return {
    issuer,
    clientId,
    clientSecret: secret.trim(),
    groupsClaim,
    roles: Object.fromEntries(pairs),
  };
}

function oidcText(found: OidcAccess | null): string {
  if (found === null) return 'no provider vouches for people\n';
  const groups = Object.entries(found.roles);
  return (
    `${found.issuer} vouches for people, as client ${found.clientId}; their groups are in the claim "${found.groupsClaim}"\n\n` +
    table(['GROUP', 'ROLE'], groups, false)
  );
}
