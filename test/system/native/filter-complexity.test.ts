/** A verifier gives up after a million instructions, and another kernel may need several times as many as this one. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { lacks } from '../../support/privileges.ts';

/** Loads all programs of an object, and prints `verified_insns` of each one's bpf_prog_info. */
const count = `
import ctypes, struct, sys
bpf = ctypes.CDLL('libbpf.so.1')
bpf.bpf_object__open_file.restype = bpf.bpf_object__next_program.restype = ctypes.c_void_p
loaded = ctypes.c_void_p(bpf.bpf_object__open_file(sys.argv[1].encode(), None))
assert bpf.bpf_object__load(loaded) == 0
program = None
while (program := ctypes.c_void_p(bpf.bpf_object__next_program(loaded, program))):
    info = ctypes.create_string_buffer(224)
    assert bpf.bpf_obj_get_info_by_fd(bpf.bpf_program__fd(program), info, ctypes.byref(ctypes.c_uint(224))) == 0
    print(*struct.unpack_from('I', info, 216))
`;

test('the verifier needs less than a third of its limit for each program of the filter', {
  skip: lacks('BPF'),
}, () => {
  const object = join(packageRoot, 'build/Release/farm.bpf.o');
  const counts = execFileSync('python3', ['-c', count, object], { encoding: 'utf8' })
    .trim()
    .split('\n')
    .map(Number);
  assert.equal(counts.length, 4);
  for (const one of counts)
    assert.ok(one > 0 && one < 333_000, `it has checked ${one} instructions`);
});
