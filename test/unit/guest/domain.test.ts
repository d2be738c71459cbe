/** Reads and rewrites descriptions of guests in the form in which libvirt prints them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { filesOf, filesOfSnapshot, readDomain, relocated } from '../../../src/guest/domain.ts';

const domain = (devices: string, os = '') => `<domain type='kvm'><name>shop</name><uuid>u</uuid>
  <memory unit='KiB'>1048576</memory><os><type arch='x86_64' machine='pc-q35-7.2'>hvm</type>${os}</os>
  <devices>${devices}</devices></domain>`;
const disk = (source: string, rest = '', type = 'file') =>
  `<disk type='${type}'><driver type='qcow2'/>${source}${rest}<target dev='vda'/></disk>`;
const backing = (path: string, rest = '<backingStore/>') =>
  `<backingStore type='file'><format type='raw'/><source file='${path}'/>${rest}</backingStore>`;
const problemsOf = (devices: string) =>
  readDomain(domain(devices)).problems.map(({ problem }) => problem);

test('a disk has its backing files in order, each with its format', () => {
  const xml = domain(disk("<source file='/a/top'/>", backing('/a/middle', backing('/b/base'))));
  assert.deepEqual(readDomain(xml).disks[0]?.chain, [
    { path: '/a/top', format: 'qcow2' },
    { path: '/a/middle', format: 'raw' },
    { path: '/b/base', format: 'raw' },
  ]);
});

test('every file gets its new path, whatever characters it has, and nothing else changes', () => {
  const devices = [
    disk("<source file='/a/Tom &amp; Jerry&apos;s'/>", backing('/a/base')),
    disk("<source pool='default' volume='data'/>", '', 'volume'),
    "<serial type='file'><source path='/a/base'/></serial>",
  ];
  const xml = domain(devices.join(''), '<nvram>/n/vars</nvram><kernel>/a/kernel</kernel>');
  const before = filesOf(readDomain(xml));
  assert.deepEqual(before, ["/a/Tom & Jerry's", '/a/base', 'default/data', '/a/kernel', '/n/vars']);
  const paths = new Map(before.map((path, at) => [path, `/new/<${at}> & "so"`]));
  const moved = relocated(xml, paths);
  assert.deepEqual(filesOf(readDomain(moved)), [...paths.values()]);
  assert.doesNotMatch(moved, /volume/);
  assert.match(moved, /<source path="\/a\/base"/);
});

test('a snapshot names its overlays and its memory', () => {
  const xml = `<domainsnapshot><memory snapshot='external' file='/m'/><disks>
    <disk name='vda'><source file='/o'/></disk></disks>${domain(disk("<source file='/d'/>"))}</domainsnapshot>`;
  assert.deepEqual(filesOfSnapshot(xml).toSorted(), ['/m', '/o']);
});

const refused = {
  'its disk vda is not a file': [
    disk("<source dev='/dev/sdb'/>", '', 'block'),
    disk("<source protocol='rbd' name='pool/image'/>", '', 'network'),
    disk(
      "<source file='/a'/>",
      "<backingStore type='block'><source dev='/dev/sdb'/></backingStore>",
    ),
  ],
  'its disk vda in the format vmdk may consist of further files': [
    disk("<source file='/a'/>").replace('qcow2', 'vmdk'),
  ],
  'its disk vda is shareable or transient': [disk("<source file='/a'/>", '<shareable/>')],
  'its pci device 0x03 0x00 is passed through from the host': [
    "<hostdev type='pci'><source><address bus='0x03' slot='0x00'/></source></hostdev>",
  ],
  'its device /dev/tpm0 is passed through from the host': [
    "<tpm><backend type='passthrough'><device path='/dev/tpm0'/></backend></tpm>",
  ],
  'its share /srv belongs to the host': [
    "<filesystem type='mount'><source dir='/srv'/></filesystem>",
  ],
  'its interface m of the type hostdev cannot be silenced when its host loses the role': [
    "<interface type='hostdev'><mac address='m'/></interface>",
  ],
};
for (const [problem, all] of Object.entries(refused)) {
  test(`a guest is refused because ${problem}`, () => {
    for (const devices of all) assert.deepEqual(problemsOf(devices), [problem]);
  });
}

test('an empty drive, and a read-only one with any cache, are no obstacle', () => {
  const empty = "<disk type='block' device='cdrom'><source index='2'/><readonly/></disk>";
  const cached = "<disk type='file'><driver cache='unsafe'/><source file='/a'/><readonly/></disk>";
  assert.deepEqual(problemsOf(empty + cached), []);
});
