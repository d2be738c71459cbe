/** Reads the sessions and exports of BIRD 2. */
import { join } from 'node:path';
import { ControlSocket } from './control-socket.ts';
import { hostRoute, type OpenDaemon, type Session, sessionMark } from './session.ts';

/** The code of the last line is followed by a blank, and that of the others by a hyphen. */
const lastLine = /(^|\n)\d{4} .*\n$/;
/** The columns are the neighbour, the device and the state. */
const bfdNotUp = /^(?:\d{4}-| )(\S+) +\S+ +(?:AdminDown|Down|Init) /gm;

const field = (text: string, name: string): string | null =>
  new RegExp(`^ +${name}: +(.*\\S)`, 'm').exec(text)?.[1] ?? null;

/** Reads the answers to `show protocols all` and `show bfd sessions`. */
export function birdSessions(answer: string, bfd = ''): Session[] {
  const silent = [...bfd.matchAll(bfdNotUp)].map(([, addr]) => addr);
  const protocols = answer.split(/^1002-/m).map((block) => {
    const [head = '', ...channels] = block.replace(/^\d{4}-/gm, ' ').split(/^ +Channel /m);
    const [name = '', type, , state] = head.split(/\s+/);
    return { name, type, head, channels, isUp: state === 'up' };
  });
  const running = (type: string) => protocols.filter((one) => one.type === type && one.isUp);
  const fedTables = running('Direct')
    .flatMap(({ channels }) => channels)
    .filter((channel) => field(channel, 'Input filter') !== 'REJECT')
    .map((channel) => field(channel, 'Table'));
  const obstacleOf = (channel: string): string | null => {
    if (field(channel, 'Output filter') === 'REJECT') return 'it has `export none`';
    const table = field(channel, 'Table');
    if (fedTables.includes(table) || running('Pipe').length > 0) return null;
    return `no \`protocol direct\` fills the table ${table}`;
  };
  return protocols.flatMap(({ name, type, head, channels, isUp }) => {
    if (type !== 'BGP' || !sessionMark.test(`${name} ${field(head, 'Description')}`)) return [];
    const state = isUp
      ? 'the neighbour lacks this family'
      : (field(head, 'Last error') ?? field(head, 'BGP state') ?? 'Down');
    return channels
      .filter((channel) => /^ipv[46]\n/.test(channel))
      .map((channel) => ({
        name,
        family: channel.startsWith('ipv4') ? 4 : 6,
        localAddr: field(head, 'Source address'),
        down: isUp && field(channel, 'State') === 'UP' ? null : state,
        obstacle: obstacleOf(channel),
        isBfdDown: silent.includes(field(head, 'Neighbor address')?.replace(/%.*/, '')),
      }));
  });
}

export const openBird: OpenDaemon = async (run, signal) => {
  const socket = await ControlSocket.open(join(run, 'bird/bird.ctl'), lastLine, signal);
  if (socket === null) return null;
  await socket.read();
  return {
    sessions: async () =>
      birdSessions(
        await socket.ask('show protocols all\n'),
        await socket.ask('show bfd sessions\n'),
      ),
    exports: async ({ name }, addr) =>
      /^1007-/m.test(await socket.ask(`show route ${hostRoute(addr)} exported '${name}'\n`)),
  };
};
