/** Reads and writes the files that are named on the command line. */
import { decodeText } from '../config/text.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { readInputFile } from '../system/input-file.ts';

/** Throws HF-CLI-003. */
export async function readBytes(file: string): Promise<Uint8Array> {
  try {
    return readInputFile(file);
  } catch (cause) {
    throw new HoldfastError('HF-CLI-003', { file, reason: messageOf(cause) }, null, cause);
  }
}

/** Reads a file as text; `-` is standard input. Throws HF-CLI-003, HF-CONFIG-003. */
export async function readText(file: string): Promise<string> {
  const text = decodeText(await readBytes(file === '-' ? '/dev/stdin' : file));
  if (text === null) throw new HoldfastError('HF-CONFIG-003', {}, { file, line: 1 });
  return text;
}

/** Returns a handler for `.catch()` of a write, which throws HF-CLI-004. */
export function cannotWrite(file: string): (cause: unknown) => never {
  return (cause) => {
    throw new HoldfastError('HF-CLI-004', { file, reason: messageOf(cause) }, null, cause);
  };
}
