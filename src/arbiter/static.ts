/**
 * A register on the disk of one node. That node uses it like a directory, and the others ask its agent. A
 * takeover is therefore automatic when another node fails, but needs an operator when this one does.
 */
import { join } from 'node:path';
import type { ArbiterAnswer } from '../core/mirror/types.ts';
import { DirectoryRegister } from './directory.ts';
import { parseAnswer, parseQuestion, type RegisterQuestion, whyNotAsked } from './record.ts';
import type { Register, RegisterPorts } from './register.ts';
import { Waiting } from './waiting.ts';
import { messageOf } from '../errors.ts';

/** Thrown if the question has certainly not left this node. */
export class NotAsked extends Error {}

/** Describes the arbiter that is on the disk of a server. */
export const diskOf = (node: string): string => `disk of ${node}`;

export function staticRegister(node: number, ports: RegisterPorts): Register {
  const text = diskOf(ports.nameOf(node));
  if (node !== ports.me) return new RemoteRegister(node, text, ports);
  return new DirectoryRegister({
    path: join(ports.stateFolder, 'register'),
    clusterId: ports.clusterId,
    timeLimitMs: ports.timeLimitMs,
    text,
    isOwn: true,
  });
}

/**
 * Answers a question from the agent of another node. Only nodes of the cluster may be able to reach this function.
 * Throws ZodError if the message is not a question.
 */
export async function serveQuestion(register: Register, message: unknown): Promise<unknown> {
  if (register.serve !== undefined) return register.serve(message);
  const question = parseQuestion(message);
  return question.kind === 'read'
    ? await register.read(question.module)
    : await register.swap(question.module, question.from, question.to);
}

class RemoteRegister implements Register {
  readonly text: string;
  readonly #node: number;
  readonly #ports: RegisterPorts;
  readonly #waiting: Waiting;
  #isClosed = false;

  constructor(node: number, text: string, ports: RegisterPorts) {
    this.#node = node;
    this.text = text;
    this.#ports = ports;
    this.#waiting = new Waiting(ports.timeLimitMs);
  }

  read(module: string): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'read', module });
  }

  swap(...[module, from, to]: Parameters<Register['swap']>): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'swap', module, from, to });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#waiting.giveUpAll('it was closed');
    return Promise.resolve();
  }

  async #ask(question: RegisterQuestion): Promise<ArbiterAnswer> {
    const bad = this.#isClosed ? 'it is closed' : whyNotAsked(question);
    if (bad !== null) return { outcome: 'unreachable', why: bad };
    const { id, answer } = this.#waiting.add(question);
    this.#waiting.leaves(id);
    this.#ports.ask(this.#node, question, this.#ports.timeLimitMs).then(
      (message) => {
        try {
          this.#waiting.answer(id, parseAnswer(message));
        } catch {
          this.#waiting.giveUp(id, `${this.text}: the answer is not valid`);
        }
      },
      (error: unknown) => {
        const why = `${this.text}: ${messageOf(error)}`;
        if (error instanceof NotAsked) this.#waiting.answer(id, { outcome: 'unreachable', why });
        else this.#waiting.giveUp(id, why);
      },
    );
    return await answer;
  }
}
