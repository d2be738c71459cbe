/**
 * Recognises the scripts that `protect` wrote before version 0.3.0, when it put each command of a
 * preset on one line, and left no list of its files.
 */
import { checksumOf } from './module-files.ts';

/** How the checksums of those lines begin. */
const linesOf = {
  apache: 'c9da7724',
  gateway: '782a2915 e1160532 532e9643',
  haproxy: '016db7d6',
  mail: 'd586e1a6 db133022 ff581840 1b8e5274 579759b1 c0970851 ebaeaf6b',
  mariadb: '009700b7 ef33cbb5',
  mosquitto: '2e6eeb58 bd312106 aa162944 a5ca0335',
  nfs: 'ba51c55e 0c4f9a74 db45ddcf 2202e917 c182d1da',
  nginx: '1c13b55a',
  podman: 'a1b5df30 9c79b084 6d07d829 d947e22e dbf0a35a',
  postgresql: '77f87bf7 7b7745cd a82fefdc 38f288ea',
  redis: '4b7999ad 0f996248',
  samba: 'a0ae8136 c42a54c6 ab9a89db c6d119c3',
};

/** The lines that were the same for all presets. */
const frame =
  /^(#!\/bin\/sh|DIRS=('[^']*'|\\'|[\w/.@-])*|.* && word=missing \|\| word=risk|exit 0)$/gm;

/** Returns the preset that wrote each command of a script, or null for one of the user. */
export function authorsOf(script: string): (string | null)[] {
  return (script.replace(frame, '').match(/.+/g) ?? []).map((line) => {
    const sum = checksumOf(line).slice(0, 8);
    return Object.entries(linesOf).find(([, sums]) => sums.includes(sum))?.[0] ?? null;
  });
}
