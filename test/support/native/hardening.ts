/** Reads from an ELF file whether it was built with the flags of native/hardening.gypi. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** With _FORTIFY_SOURCE, every call of these becomes one of a checked function. */
const unchecked = / UND (v?f?printf|v?sprintf|v?syslog)@/;

/** The instructions that mark where an indirect call may land: endbr64, and `bti c` or paciasp. */
const landingPads = { amd64: ['f30f1efa'], arm64: ['5f2403d5', '3f2303d5'] };

/** Returns the protections that a file lacks. It may be stripped, or for another architecture. */
export function missingProtections(file: string): string[] {
  const options = ['--wide', '--file-header', '--segments', '--dynamic', '--dyn-syms'];
  const env = { ...process.env, LC_ALL: 'C' };
  const text = execFileSync('readelf', [...options, file], { encoding: 'utf8', env });
  const bytes = readFileSync(file, 'latin1');
  const pads = landingPads[text.includes('AArch64') ? 'arm64' : 'amd64'].flatMap((hex) =>
    bytes.split(Buffer.from(hex, 'hex').toString('latin1')).slice(1),
  );
  const protections = {
    'position independence': /Type: +DYN/.test(text),
    'read-only relocations': text.includes('GNU_RELRO'),
    'immediate binding': text.includes('BIND_NOW'),
    'a stack that is not executable': /GNU_STACK.* RW /.test(text),
    'the stack protector': text.includes('__stack_chk_fail'),
    'fortified calls': /__\w+_chk@/.test(text) || !unchecked.test(text),
    // The compiler's start files bring a few. A static C++ library brings many, so only files without it can fail.
    'control-flow protection': pads.length > 4,
  };
  return Object.entries(protections).flatMap(([name, isThere]) => (isThere ? [] : [name]));
}
