/**
 * The other end of the cable in the live tests: a process in a separate network namespace that acts
 * as a client. Commands arrive over the IPC channel, and each gets one answer, in order.
 */
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { loadFilterAddon } from '../../../src/native/filter.ts';
import { openLink } from '../../../src/native/link.ts';

export type FarCommand =
  | { readonly op: 'shell'; readonly line: string }
  /** Attaches a program that accepts every packet; see FilterAddon.attachPass. */
  | { readonly op: 'pass'; readonly device: string }
  /** Removes all of these programs. */
  | { readonly op: 'unpass' }
  /** Opens a connection and keeps it open. The answer is its local port, or 0 on failure. */
  | { readonly op: 'connect'; readonly addr: string; readonly port: number }
  /**
   * Sends data on the connection with this local port. The answer is true if the data is echoed.
   */
  | { readonly op: 'echo'; readonly local: number }
  /** Lets the server close this connection first, so that its socket stays in TIME_WAIT. */
  | { readonly op: 'part'; readonly local: number }
  /** Closes a connection with a reset. */
  | { readonly op: 'reset'; readonly local: number }
  /** Sends datagrams without a pause, until `ebb`, whose answer is the number of echoes. */
  | { readonly op: 'flood'; readonly addr: string; readonly port: number }
  | { readonly op: 'ebb' }
  /** Begins to probe for addresses. `probed` waits for the end, and answers which are in use. */
  | { readonly op: 'probe'; readonly addrs: readonly string[] }
  | { readonly op: 'probed' }
  /** Tests all addresses at the same time: whether a connection opens and a datagram is echoed. */
  | {
      readonly op: 'answers';
      readonly addrs: readonly string[];
      readonly tcp: number;
      readonly udp: number;
      /** The size of the datagram; 1 by default. */
      readonly bytes?: number;
    };

const patienceMs = 700;
const connections = new Map<number, Socket>();
const held: { close(): void }[] = [];

function open(addr: string, port: number): Promise<number> {
  return new Promise((done) => {
    const socket = connect({ host: addr, port });
    const timer = setTimeout(() => socket.destroy(new Error('no answer')), patienceMs);
    socket.on('error', () => done(0));
    socket.on('connect', () => {
      clearTimeout(timer);
      connections.set(socket.localPort ?? 0, socket);
      done(socket.localPort ?? 0);
    });
  });
}

function echo(socket: Socket): Promise<boolean> {
  return new Promise((done) => {
    const finish = (answered: boolean): void => {
      clearTimeout(timer);
      socket.removeAllListeners('data');
      done(answered);
    };
    const timer = setTimeout(() => finish(false), patienceMs);
    socket.on('close', () => finish(false));
    socket.on('data', () => finish(true));
    socket.write('?');
  });
}

let probes: readonly Promise<unknown>[] = [];
let ebb = (): number => 0;

function flood(addr: string, port: number): void {
  let echoes = 0;
  const socket = createSocket('udp4').on('message', () => echoes++);
  const send = (): void => {
    socket.send('?', port, addr, () => undefined);
    next = setImmediate(send);
  };
  let next = setImmediate(send);
  ebb = () => {
    clearImmediate(next);
    socket.close();
    return echoes;
  };
}

function datagram(addr: string, port: number, bytes = 1): Promise<boolean> {
  return new Promise((done) => {
    const socket = createSocket(addr.includes(':') ? 'udp6' : 'udp4');
    const finish = (answered: boolean): void => {
      clearTimeout(timer);
      socket.close();
      done(answered);
    };
    const timer = setTimeout(() => finish(false), patienceMs);
    socket.on('message', () => finish(true));
    socket.on('error', () => finish(false));
    socket.send('?'.repeat(bytes), port, addr);
  });
}

async function answer(command: FarCommand): Promise<unknown> {
  switch (command.op) {
    case 'shell':
      return execFileSync('sh', ['-c', command.line]).toString();
    case 'pass':
      held.push(loadFilterAddon().attachPass(command.device));
      return true;
    case 'unpass':
      for (const link of held.splice(0)) link.close();
      return true;
    case 'connect':
      return open(command.addr, command.port);
    case 'echo': {
      const socket = connections.get(command.local);
      return socket !== undefined && (await echo(socket));
    }
    case 'part': {
      const socket = connections.get(command.local);
      socket?.resume().write('.');
      return socket !== undefined && once(socket, 'close');
    }
    case 'reset': {
      const socket = connections.get(command.local);
      socket?.resetAndDestroy();
      return socket !== undefined && once(socket, 'close');
    }
    case 'flood':
      return flood(command.addr, command.port);
    case 'ebb':
      return ebb();
    case 'probe': {
      const link = openLink();
      probes = command.addrs.map((addr) => link.probe('c0', addr, patienceMs));
      return true;
    }
    case 'probed':
      return (await Promise.all(probes)).map((mac) => mac !== null);
    case 'answers':
      return Promise.all(
        command.addrs.flatMap((addr) => [
          open(addr, command.tcp).then((local) => local !== 0),
          datagram(addr, command.udp, command.bytes),
        ]),
      );
    default:
      return command satisfies never;
  }
}

process.on('message', (command) => {
  void answer(command as FarCommand).then(
    (value) => process.send?.({ value }),
    (error: unknown) => process.send?.({ error: String(error) }),
  );
});
process.on('disconnect', () => process.exit(0));
process.send?.({ value: 'ready' });
