/** Fetches the current kernels of Debian 12 from the apt sources of this machine, without installing them. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { quietly, root } from './step.mjs';

const script = `
set -eu
cd "$1"
fetch() {
  package=$(apt-cache depends "$2" | sed -n 's/^ *Depends: \\(linux-image-\\)/\\1/p')
  [ -n "$package" ] || { echo "No apt source of this machine has $2." >&2; return 1; }
  file=boot/vmlinuz-\${package#linux-image-}
  [ "$(readlink "$1")" != "$file" ] || [ ! -d "$1.modules" ] || return 0
  apt-get -qq -o APT::Sandbox::User=root download "$package" &&
    dpkg-deb --fsys-tarfile "$package"_*.deb |
    tar -x --wildcards --transform "s|.*/kernel/.*/|$1.modules/|" "./$file" \\
      '*/crc32c_generic.ko*' '*/libcrc32c.ko*' '*/nf_defrag_ipv?.ko*' '*/nf_conntrack.ko*' &&
    find "$1.modules" -name '*.xz' -exec xz -df {} + &&
    rm "$package"_*.deb && ln -sf "$file" "$1"
}
both() { fetch 6.1 linux-image-amd64 && fetch 6.12 linux-image-6.12-amd64; }
# Old lists name kernels that the mirrors no longer have.
both || { apt-get update -qq; both; }
`;

/**
 * Leaves the kernels in build/vm/kernels under the names 6.1 and 6.12, and their modules for
 * connection tracking in 6.1.modules and 6.12.modules.
 */
export function debianKernels() {
  const folder = join(root, 'build/vm/kernels');
  mkdirSync(folder, { recursive: true });
  quietly("Debian's kernels", 'sh', ['-c', script, 'sh', folder]);
}
