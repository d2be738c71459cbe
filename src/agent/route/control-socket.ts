/** Asks a routing daemon through its control socket, which costs far less than starting its client. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

export class ControlSocket {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<string>;
  readonly #end: RegExp;

  private constructor(socket: Socket, end: RegExp) {
    this.#socket = socket;
    this.#chunks = socket.setEncoding('latin1')[Symbol.asyncIterator]();
    this.#end = end;
  }

  /**
   * Resolves to null if nobody listens. The socket stays open until `signal` aborts.
   * @param end matches the end of an answer
   */
  static async open(path: string, end: RegExp, signal: AbortSignal): Promise<ControlSocket | null> {
    signal.throwIfAborted();
    // The next `read` reports an error.
    const socket = connect(path).on('error', () => {});
    signal.addEventListener('abort', () => socket.destroy());
    try {
      await once(socket, 'connect', { signal });
      return new ControlSocket(socket, end);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT' || code === 'ECONNREFUSED') return null;
      throw error;
    }
  }

  async read(): Promise<string> {
    let answer = '';
    while (!this.#end.test(answer)) {
      const chunk = await this.#chunks.next();
      if (chunk.done === true) throw new Error('it has closed the connection');
      answer += chunk.value;
    }
    return answer;
  }

  ask(command: string): Promise<string> {
    this.#socket.write(command);
    return this.read();
  }
}
