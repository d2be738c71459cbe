/** Errors of the arbiter: in the <arbiter> element of cluster.xml, of the witness, and of a bucket. */
export const arbiterErrors = {
  'HF-ARBITER-001': {
    sentence: 'the witness cannot run: {reason}',
    hint: 'The program is build/Release/holdfast-witness in the installation directory; `npm run build` builds it.',
  },
  'HF-ARBITER-002': {
    sentence: 'cannot read the directory {folder} of the witness: {reason}',
    hint: 'Run this command as root on the machine of the witness; --state selects another directory.',
  },
  'HF-ARBITER-003': {
    sentence:
      'this server cannot fence {node}, so it would not take over if {node} fails: {reason}',
    hint: 'docs/operate/arbiter.md describes the files and how to test them. Holdfast checks them again every minute.',
  },
  'HF-CONFIG-130': {
    sentence: '<arbiter type="{type}"> needs the attribute "{attribute}"',
    hint: 'docs/operate/arbiter.md has an example for each type.',
  },
  'HF-CONFIG-131': {
    sentence: 'attribute "{attribute}" is not allowed in <arbiter type="{type}">',
    hint: 'Apart from type, it accepts: {allowed}.',
  },
  'HF-CONFIG-132': {
    sentence: '{attribute}="{value}" of <arbiter> is not valid',
    hint: 'Write endpoints as up to 9 different URLs separated by spaces, each http://ADDR:PORT or https://ADDR:PORT with an IP address. Write prefix as a text that begins and ends with "/".',
  },
  'HF-CONFIG-133': {
    sentence: '{attribute}="{value}" of <arbiter> is not an absolute path',
    hint: 'Begin the path with "/", and do not use "." or ".." in it.',
  },
  'HF-CONFIG-134': {
    sentence: '<arbiter> names node "{name}", which is not in this file',
    hint: 'Name one of the nodes in <lans>; its disk holds the register.',
  },
  'HF-CONFIG-135': {
    sentence: 'the witness "{name}" has the same name as a node',
    hint: 'Give the witness a name of its own; its certificate contains the name.',
  },
  'HF-CONFIG-136': {
    sentence: 'the witness "{name}" has the address {addr}, which belongs to node "{node}"',
    hint: 'A mirror on that node would have no third place: if the node fails, the arbiter fails with it. Such a witness is useful only for mirrors on other nodes.',
  },
  'HF-CONFIG-137': {
    sentence: '<arbiter type="fence"> requires exactly two nodes, but this file has {count}',
    hint: 'With more nodes, use a witness, a bucket or etcd: knowing that a third server is off says nothing about the other two.',
  },
  'HF-CONFIG-550': {
    sentence: 'the url of <arbiter> is not that of a bucket: {reason}',
    hint: 'Write https://BUCKET.s3.REGION.amazonaws.com or https://HOST:PORT/BUCKET, optionally followed by a prefix. Credentials belong in a secret.',
  },
  'HF-CONFIG-551': {
    sentence: 'the bucket is on node "{node}"',
    hint: 'If that node fails, the arbiter fails with it, and nobody takes over its mirrors. Use a store on other machines.',
  },
  'HF-BUCKET-001': {
    sentence: 'the bucket {url} could allow two primaries: {reason}',
    hint: 'Use a store that honours If-Match and If-None-Match on writes, without a cache in front of it, or another arbiter (docs/operate/arbiter.md).',
  },
  'HF-BUCKET-002': {
    sentence: '{node} cannot use the bucket {url}: {reason}',
    hint: 'Every server must be able to read and write there. For a private certificate authority, set ca. docs/operate/arbiter.md lists what a bucket needs.',
  },
  'HF-BUCKET-003': {
    sentence: '{node} has no credentials for the bucket',
    hint: 'Add `--credentials FILE` to `holdfast cluster arbiter`, or store them first with `holdfast secret {name}`.',
  },
  'HF-BUCKET-004': {
    sentence: 'the arbiter needs the secret {name}',
    hint: 'Choose another arbiter before you remove it. To replace the credentials, just store the new ones.',
  },
  'HF-BUCKET-005': {
    sentence: 'the text with the credentials cannot be used: {reason}',
    hint: 'Give the access key ID and the secret key with a space between them, or the file that the provider has handed out.',
  },
  'HF-BUCKET-006': {
    sentence:
      'a read and a write in the bucket take {ms} ms, but the default timing of a mirror leaves {roomMs} ms for them',
    hint: 'The loss of a secondary would then silence the virtual IP for a moment. Choose a nearer store, or a profile for which `holdfast timing` shows enough "room to go alone".',
  },
  'HF-BUCKET-007': {
    sentence: 'the bucket {url} keeps versions, and the inspections add hundreds every day',
    hint: 'Suspend its versioning, or use another bucket.',
  },
  'HF-BUCKET-008': {
    sentence: 'the servers have not all raced for the bucket: {nodes} took no part',
    hint: 'Repeat the command when all servers run, reach the bucket and have this version. Only that race shows a store whose gateways disagree.',
  },
  'HF-BUCKET-009': {
    sentence: 'this is not a valid cluster.xml with a bucket as its arbiter',
    hint: 'Use `holdfast cluster arbiter bucket`, which lets the servers race by itself.',
  },
} as const;
