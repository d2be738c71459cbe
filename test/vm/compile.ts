/** Compiles the small C programs of test/fixtures/vm. Both functions return the path of the result. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';

function compile(source: string, result: string, flags: readonly string[]): string {
  const path = join(packageRoot, 'test/fixtures/vm', source);
  execFileSync('clang', ['-O2', '-Wall', '-Werror', ...flags, path, '-o', result]);
  return result;
}

export function compileBpf(name: string, folder: string): string {
  const flags = ['-c', '-target', 'bpf', '-I/usr/include/x86_64-linux-gnu'];
  return compile(`${name}.bpf.c`, join(folder, `${name}.bpf.o`), flags);
}

export function compileLibrary(name: string, folder: string): string {
  return compile(`${name}.c`, join(folder, `${name}.so`), ['-shared', '-fPIC']);
}
