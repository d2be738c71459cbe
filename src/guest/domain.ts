/** Reads and rewrites libvirt's description of a guest. It touches nothing else. */
import { XmlDocument, XmlElement, type XmlNode } from 'libxml2-wasm';

export interface Image {
  /** For a volume of a storage pool, this is `POOL/VOLUME`, without a leading slash. */
  readonly path: string;
  readonly format: string;
}

export interface Disk {
  /** Its name in the guest, such as `vda`. */
  readonly target: string;
  readonly isReadOnly: boolean;
  /** The image, followed by its backing files as far as libvirt names them. */
  readonly chain: readonly Image[];
}

export interface Card {
  /** libvirt's type of the interface. While the guest runs, that of a network is the actual one. */
  readonly kind: string;
  /** The network of libvirt to which it is connected, if any. */
  readonly network: string;
  /** The bridge or device to which it is connected. That of a network is known while the guest runs. */
  readonly source: string;
  /** Its own device on the host, while the guest runs. */
  readonly device: string;
}

export interface Problem {
  readonly problem: string;
  readonly remedy: string;
}

export type Domain = ReturnType<typeof readDomain>;

export function withDocument<T>(xml: string, work: (root: XmlElement) => T): T {
  const document = XmlDocument.fromString(xml);
  try {
    return work(document.root);
  } finally {
    document.dispose();
  }
}

export const textAt = (node: XmlNode, path: string): string => node.get(path)?.content.trim() ?? '';
const textsAt = (node: XmlNode, path: string): string[] =>
  node.find(path).map(({ content }) => content.trim());
export const elementsAt = (node: XmlNode, path: string): XmlElement[] =>
  node.find(path).filter((one) => one instanceof XmlElement);

const volumeOf = (source: XmlNode): string =>
  `${textAt(source, '@pool')}/${textAt(source, '@volume')}`;

function chainOf(disk: XmlNode): Image[] {
  return disk.find('source[@file or @volume] | .//backingStore/source[@file]').map((source) => ({
    path: source.get('@file')?.content ?? volumeOf(source),
    format: textAt(source, '../driver/@type | ../format/@type') || 'raw',
  }));
}

const mediaPath = "devices/disk[@device='cdrom' or @device='floppy']/source/@file";

const removal = 'Remove it with `virsh edit`, and start the guest anew.';
const diskName = "concat('disk ', ancestor-or-self::disk/target/@dev)";

/** What cannot move with a guest: where it is in the XML, its name, why, and what to do. */
const unmovable = [
  [
    "devices/hostdev | devices/input[@type='passthrough' or @type='evdev'] | devices/smartcard[@mode='host']",
    "normalize-space(concat(@type, ' device ', source/address/@bus, ' ', source/address/@slot, ' ', source/product/@id, ' ', source/@evdev, source/@dev))",
    'is passed through from the host',
    removal,
  ],
  [
    "devices/tpm/backend[@type!='emulator'] | devices/serial[@type='dev'] | devices/parallel[@type='dev']",
    "concat('device ', device/@path | source/@path)",
    'is passed through from the host',
    removal,
  ],
  [
    "devices/filesystem[@type!='ram'] | devices/memory[source/path]",
    "concat('share ', source/@dir | source/@socket | source/path)",
    'belongs to the host',
    removal,
  ],
  [
    "devices/disk[source/@*[name()!='index' and name()!='startupPolicy']][@type!='file' and @type!='volume'] | devices/disk//backingStore[@type and @type!='file']",
    diskName,
    'is not a file',
    'Convert it to a file, for example with `virsh blockcopy` or `qemu-img convert`.',
  ],
  [
    "devices/disk/driver[@type!='raw' and @type!='qcow2'] | devices/disk//backingStore/format[@type!='raw' and @type!='qcow2']",
    `concat(${diskName}, ' in the format ', @type)`,
    'may consist of further files',
    'Convert it to qcow2 or raw with `qemu-img convert`.',
  ],
  [
    "devices/disk[not(readonly)][driver/@cache='unsafe']",
    diskName,
    "has cache='unsafe', which ignores the guest's flushes",
    "Set cache='none' with `virsh edit`, and start the guest anew.",
  ],
  [
    'devices/disk[not(readonly)][shareable or transient]',
    diskName,
    'is shareable or transient',
    'Give the guest an ordinary disk of its own instead.',
  ],
  [
    "devices/interface[@type!='bridge' and @type!='network' and @type!='direct']",
    "concat('interface ', mac/@address, ' of the type ', @type)",
    'cannot be silenced when its host loses the role',
    'Connect it to a bridge instead.',
  ],
] as const;

function problemsOf(root: XmlNode): Problem[] {
  return unmovable.flatMap(([path, name, why, remedy]) =>
    root.find(path).map((node) => ({ problem: `its ${node.eval(name) as string} ${why}`, remedy })),
  );
}

export const readDomain = (xml: string) =>
  withDocument(xml, (root) => ({
    uuid: textAt(root, 'uuid'),
    /** `kvm`, or `qemu` for emulation. */
    type: textAt(root, '@type'),
    arch: textAt(root, 'os/type/@arch'),
    machine: textAt(root, 'os/type/@machine'),
    emulator: textAt(root, 'devices/emulator'),
    // libvirt always writes KiB.
    memoryBytes: Number(textAt(root, 'memory')) * 1024,
    maxVcpus: Number(textAt(root, 'vcpu')),
    cpuMode: textAt(root, 'cpu/@mode'),
    /** Empty unless it names a model. */
    cpu: elementsAt(root, 'cpu[model]')[0]?.toString() ?? '',
    disks: root.find('devices/disk[source/@file or source/@volume]').map(
      (disk): Disk => ({
        target: textAt(disk, 'target/@dev'),
        isReadOnly: disk.get('readonly') !== null,
        chain: chainOf(disk),
      }),
    ),
    /** The kernel and what belongs to it, if the guest has no boot loader. */
    bootFiles: textsAt(root, 'os/kernel | os/initrd | os/dtb'),
    loader: textAt(root, 'os/loader'),
    nvram: textAt(root, 'os/nvram/source/@file') || textAt(root, 'os/nvram'),
    hasTpm: root.get("devices/tpm/backend[@type='emulator']") !== null,
    /** `connected` while the guest agent has its channel open, and empty without such a channel. */
    agent: textAt(root, "devices/channel/target[@name='org.qemu.guest_agent.0']/@state"),
    cards: root.find('devices/interface').map(
      (card): Card => ({
        kind: textAt(card, '@type'),
        network: textAt(card, 'source/@network'),
        source: textAt(card, 'source/@bridge | source/@dev'),
        device: textAt(card, 'target/@dev'),
      }),
    ),
    /** The images in its CD and floppy drives. */
    media: textsAt(root, mediaPath),
    secrets: textsAt(root, 'devices//secret/@uuid | devices/tpm//encryption/@secret'),
    filters: textsAt(root, 'devices/interface/filterref/@filter'),
    problems: problemsOf(root),
  }));

/** Returns the paths of all files that hold a part of the guest, except those of its TPM. */
export const filesOf = ({ disks, bootFiles, nvram }: Domain): string[] => [
  ...new Set([
    ...disks.flatMap(({ chain }) => chain.map(({ path }) => path)),
    ...bootFiles,
    ...(nvram === '' ? [] : [nvram]),
  ]),
];

export const tpmFolderOf = ({ uuid }: Domain): string => `/var/lib/libvirt/swtpm/${uuid}`;

/** Returns the files that the description of a snapshot names. */
export const filesOfSnapshot = (xml: string): string[] =>
  withDocument(xml, (root) => textsAt(root, 'disks/disk/source/@file | memory/@file'));

/** Returns a description of a guest or a snapshot in which files have their new paths. */
export const relocated = (xml: string, paths: ReadonlyMap<string, string>): string =>
  withDocument(xml, (root) => {
    for (const source of elementsAt(root, '//disk/source[@volume]')) {
      const path = paths.get(volumeOf(source));
      if (path === undefined) continue;
      for (const name of ['pool', 'volume', 'file']) source.attr(name)?.remove();
      source.setAttr('file', path);
      source.parent?.setAttr('type', 'file');
    }
    for (const source of elementsAt(root, '//source[@file]')) {
      const path = paths.get(source.attr('file')?.value ?? '');
      if (path !== undefined) source.setAttr('file', path);
    }
    for (const element of elementsAt(root, '//os/*[not(*)]')) {
      const path = paths.get(element.content);
      if (path === undefined) continue;
      element.firstChild?.remove();
      element.addText(path);
    }
    return root.toString();
  });

/** Returns a description in which the drives with these images are empty. */
export const withoutMedia = (xml: string, paths: readonly string[]): string =>
  withDocument(xml, (root) => {
    for (const file of root.find(mediaPath))
      if (paths.includes(file.content)) file.parent?.remove();
    return root.toString();
  });
