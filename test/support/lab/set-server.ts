/**
 * The application of the random runs: a set behind the virtual IP of a mirror. A line "w ID" is
 * answered with "ID RUN NS" once the record has been appended to DIR/set and synced. A datagram
 * with an ID gets the same answer at once. RUN identifies this start of the application, and NS is
 * the time of the answer (CLOCK_MONOTONIC, which all hosts of a lab share). It takes the same
 * arguments as the lab's own server, including name=. Datagrams are received only at $VIP, and are
 * therefore answered from it: a socket that is bound to all addresses would answer from the
 * server's own address.
 */
import { createSocket } from 'node:dgram';
import { statfsSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';

const fuse = 0x65735546;
const folder = process.env['DIR'] ?? '';
const name = /name=(\S+)/.exec(process.argv.join(' '))?.[1] ?? '';
const run = `${name}@${process.hrtime.bigint()}`;

function giveUp(reason: unknown): never {
  process.stderr.write(`${String(reason)}\n`);
  process.exit(1);
}

// Writes while the directory is a plain one do not count, because they are not replicated.
if (statfsSync(folder).type !== fuse) giveUp(`${folder} is not replicated`);

/**
 * Removes the rest of an incomplete record, as databases do when they start. Otherwise, the next
 * record would continue on the same line. The kernel writes page by page, so a record that spans
 * two pages can be cut between them when its writer is killed.
 */
async function recovered(): Promise<FileHandle> {
  const found = await open(`${folder}/set`, 'a+');
  const records = await found.readFile();
  const end = records.lastIndexOf('\n') + 1;
  if (end < records.length) {
    await found.truncate(end);
    await found.datasync();
  }
  return found;
}

const file = await recovered().catch(giveUp);

async function append(socket: Socket, id: string): Promise<void> {
  await file.write(`${id} ${run}\n`);
  await file.datasync();
  socket.write(`${id} ${run} ${process.hrtime.bigint()}\n`);
}

const server = createServer({ noDelay: true }, (socket) => {
  socket.on('error', () => socket.destroy());
  createInterface({ input: socket })
    .on('error', () => socket.destroy())
    .on('line', (line) => {
      const [, id] = /^w (\S+)$/.exec(line) ?? [];
      // After an error, the application does not write to the directory again.
      if (id !== undefined) append(socket, id).catch(giveUp);
    });
});
const datagrams = createSocket('udp4').on('message', (id, from) => {
  datagrams.send(`${id.toString()} ${run} ${process.hrtime.bigint()}`, from.port, from.address);
});
datagrams.on('error', giveUp).bind(1053, process.env['VIP'] ?? '');
server.on('error', giveUp).listen(1080, '0.0.0.0', () => process.stdout.write(`${run}\n`));
