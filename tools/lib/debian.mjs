/** Builds the Debian packages from a built checkout: lays out their files, and leaves the rest to debhelper. */
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { join } from 'node:path';
import { compilerVariables, enginesRoot, ownArch, sysroot } from './architecture.mjs';
import { copy, copyLicenses, layOutRelease, npmComponentsOf, write } from './release.mjs';
import { runtimeOf } from './runtime.mjs';
import { nodeComponents, sbomName, sbomOf, staticComponents } from './sbom.mjs';
import { quietly, root, StepError } from './step.mjs';

export const packageNames = ['holdfast', 'holdfast-witness'];
const current = '/usr/lib/holdfast/current';
const witnessProgram = '/usr/bin/holdfast-witness';
const read = (path) => readFileSync(join(root, path), 'utf8');

/** The time of all files in the packages, in seconds: SOURCE_DATE_EPOCH, or else the time of the last commit. */
export function sourceDate() {
  const log = spawnSync('git', ['log', '-1', '--format=%ct'], { cwd: root, encoding: 'utf8' });
  const given = process.env['SOURCE_DATE_EPOCH'] ?? (log.status === 0 ? log.stdout.trim() : null);
  if (given === null) return Math.floor(statSync(join(root, 'package.json')).mtimeMs / 1000);
  if (!/^\d+$/.test(given))
    throw new StepError(`SOURCE_DATE_EPOCH is not a number of seconds: ${given}`);
  return Number(given);
}

/**
 * What keeps each unit idle until its machine belongs to a cluster, although it is enabled. The agent is skipped only
 * during a boot: whoever starts it by hand is told by the agent itself what to do first.
 */
const conditions = {
  holdfast: [
    'Service',
    '# Without a cluster, a boot skips this unit.',
    "ExecCondition=/bin/sh -c 'test -e /etc/holdfast/cluster.xml || test -e /var/lib/holdfast/cluster.xml || " +
      '! systemctl is-system-running | grep -qxE "initializing|starting"\'',
  ],
  'holdfast-witness': [
    'Service',
    '# It is idle until `holdfast-witness join` has run, and says so.',
    "ExecCondition=/bin/sh -c 'ls -A /var/lib/holdfast-witness | grep -q . || " +
      '{ echo "This machine is not a witness yet. Run holdfast-witness join, which also starts it."; exit 1; }\'',
  ],
};

/** Returns a unit of packaging/ with the paths of the package, and without the comments about other installations. */
function unit(name) {
  const [section, ...lines] = conditions[name];
  return read(`packaging/${name}.service`)
    .replace(/^(#.*\n)+/, '')
    .replace(/^# The package .*\n(#.*\n)*/m, '')
    .replace(`[${section}]\n`, (heading) => `${heading}${lines.join('\n')}\n`)
    .replaceAll('file:/opt/holdfast/', `file:/usr/share/doc/${name}/`)
    .replaceAll('/opt/holdfast/build/Release/holdfast-witness', witnessProgram)
    .replaceAll('/usr/bin/node', `${current}/bin/node`)
    .replaceAll('/opt/holdfast', current);
}

function layOutServer(folder, scratch, { version, node, built, linked }) {
  const installed = join(folder, 'usr/lib/holdfast/installed');
  layOutRelease(installed, { version, node, built });
  const doc = 'usr/share/doc/holdfast';
  const files = {
    'packaging/holdfast.sh': 'usr/bin/holdfast',
    'packaging/needrestart.conf': 'etc/needrestart/conf.d/holdfast-package.conf',
    'packaging/HOLDFAST-MIB.txt': 'usr/share/snmp/mibs/HOLDFAST-MIB.txt',
    'packaging/prometheus': 'usr/share/holdfast/prometheus',
    'packaging/grafana': 'usr/share/holdfast/grafana',
    'README.md': `${doc}/README.md`,
    'CHANGELOG.md': `${doc}/CHANGELOG.md`,
    docs: `${doc}/docs`,
    'examples/ansible': `${doc}/examples/ansible`,
  };
  for (const [from, to] of Object.entries(files)) copy(from, join(folder, to));
  write(join(folder, 'lib/systemd/system/holdfast.service'), unit('holdfast'));
  write(join(folder, doc, 'licenses/node.txt'), readFileSync(node.license));
  copyLicenses(join(folder, doc, 'licenses'));
  // The first comment of this header is its license.
  const [notice] = /^.*?\*\/\n/s.exec(readFileSync('/usr/include/xxhash.h', 'utf8'));
  write(join(folder, doc, 'licenses/xxhash.txt'), notice);
  const components = [...npmComponentsOf(installed), ...nodeComponents(node), ...linked.server];
  write(join(folder, doc, sbomName), sbomOf('holdfast', version, components));
  const manuals = join(scratch, 'manuals');
  const date = `SOURCE_DATE_EPOCH=${sourceDate()}`;
  quietly('manuals', 'env', [date, process.execPath, 'tools/manuals.mjs', manuals]);
  renameSync(join(manuals, 'man'), join(folder, 'usr/share/man'));
  mkdirSync(join(folder, 'usr/share/bash-completion'));
  renameSync(
    join(manuals, 'bash-completion'),
    join(folder, 'usr/share/bash-completion/completions'),
  );
}

/** Returns the witness with the version of the package in the 96 bytes that native/witness/main.cc keeps for it. */
function witnessOf({ version, built }) {
  const program = readFileSync(join(built, 'holdfast-witness'));
  const line = (of) => Buffer.from(`holdfast-witness ${of}\n`.padEnd(96, '\0'));
  const at = program.indexOf(line(JSON.parse(read('package.json')).version));
  if (at === -1) throw new StepError('the witness is not of this version: run `npm run build`');
  line(version).copy(program, at, 0, 95);
  return program;
}

function layOutWitness(folder, release) {
  const manual = 'docs/operate/arbiter.md';
  write(join(folder, witnessProgram), witnessOf(release), 0o755);
  copy('packaging/holdfast-witness.8', join(folder, 'usr/share/man/man8/holdfast-witness.8'));
  const doc = join(folder, 'usr/share/doc/holdfast-witness');
  copy(manual, join(doc, manual));
  write(join(doc, sbomName), sbomOf('holdfast-witness', release.version, release.linked.witness));
  write(join(folder, 'lib/systemd/system/holdfast-witness.service'), unit('holdfast-witness'));
}

function changelog(version, seconds) {
  const maintainer = /^Maintainer: (.*)$/m.exec(read('packaging/debian/control'))[1];
  const date = new Date(seconds * 1000).toUTCString().replace('GMT', '+0000');
  return `holdfast (${version}) stable; urgency=medium

  * CHANGELOG.md in the package holdfast describes this version.

 -- ${maintainer}  ${date}
`;
}

/** Returns the name of the file of a package. */
export const debName = (name, version, arch = ownArch) => `${name}_${version}_${arch}.deb`;

/** Builds both packages into the folder `out`, and returns their paths. Without `node`, Node.js is the usual one. */
export function buildPackages({ version, node, out, arch = ownArch }) {
  const runtime = runtimeOf(node, arch);
  const built = join(enginesRoot(arch), 'build/Release');
  const linked = staticComponents(compilerVariables(arch));
  const release = { version, node: runtime, built, linked };
  const seconds = sourceDate();
  const scratch = mkdtempSync(join(root, 'build/package-'));
  const umask = process.umask(0o022);
  try {
    const source = join(scratch, 'source');
    copy('packaging/debian', join(source, 'debian'));
    write(join(source, 'debian/changelog'), changelog(version, seconds));
    layOutServer(join(source, 'holdfast'), scratch, release);
    layOutWitness(join(source, 'holdfast-witness'), release);
    // Nothing of the caller's environment may find its way into the packages.
    quietly('debhelper', 'env', [
      ...[
        '--ignore-environment',
        `--chdir=${source}`,
        'PATH=/usr/bin:/bin:/usr/sbin:/sbin',
        'LC_ALL=C.UTF-8',
      ],
      ...[
        `SOURCE_DATE_EPOCH=${seconds}`,
        `HOLDFAST_VERSION=${version}`,
        `SYSROOT=${arch === ownArch ? '' : sysroot()}`,
        'DEB_RULES_REQUIRES_ROOT=no',
      ],
      ...['dpkg-architecture', '--host-arch', arch, '--command', 'debian/rules', 'binary'],
    ]);
    mkdirSync(out, { recursive: true });
    return packageNames.map((name) => {
      const file = debName(name, version, arch);
      copyFileSync(join(scratch, file), join(out, file));
      return join(out, file);
    });
  } finally {
    process.umask(umask);
    rmSync(scratch, { recursive: true, force: true });
  }
}
