/** Reads the watermarks of an engine, which follow the acknowledgements after a moment. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Returns the LSNs of two watermarks in a state folder. */
export function watermarksIn(folder: string): { shared: number; received: number } {
  const bytes = readFileSync(join(folder, 'watermarks'));
  return { shared: Number(bytes.readBigUInt64LE(24)), received: Number(bytes.readBigUInt64LE(64)) };
}
