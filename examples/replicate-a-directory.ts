/**
 * Replicates a directory until Ctrl-C, without an agent or a cluster. When fsync returns on the
 * primary, the data is on both disks. Run it as root on two servers, with the secondary's address:
 *
 *   node replicate-a-directory.js second /srv/data 192.0.2.2:5600 /srv/engine
 *   node replicate-a-directory.js prim   /srv/data 192.0.2.2:5600 /srv/engine
 *
 * The secondary's directory must be empty at first. The last argument is a folder for the engine's
 * own files. Create a key in it with this command, and copy both files to the other server:
 *
 *   openssl req -x509 -newkey ed25519 -noenc -subj /CN=example -keyout key.pem -out cert.pem
 */
import { once } from 'node:events';
import { ReplicaClient, startReplica } from 'holdfast/replica';

const [role, dir, address, home] = process.argv.slice(2);
if ((role !== 'prim' && role !== 'second') || !dir || !address || !home) {
  throw new Error('usage: replicate-a-directory prim|second DIR ADDR:PORT ENGINE_FOLDER');
}

const interrupted = once(process, 'SIGINT');
const control = `${home}/control.sock`;
await startReplica({ name: 'example', control });
const engine = await ReplicaClient.connect(control, {
  onEvent(name, values) {
    if (name === 'peer') console.log(`peer: ${values['state']}`);
  },
});

try {
  await engine.open({
    ...(role === 'prim' ? { role, node: 0, peer: address } : { role, node: 1, listen: address }),
    set: '0123456789abcdef0123456789abcdef',
    epoch: 1,
    dir,
    state: `${home}/state`,
    key: `${home}/key.pem`,
    cert: `${home}/cert.pem`,
    ca: `${home}/cert.pem`,
  });
  console.log(`${dir} is open as ${role}`);
  await interrupted;
  await engine.request('close');
} finally {
  // The engine would otherwise outlive this program.
  await engine.request('quit');
  engine.close();
}
