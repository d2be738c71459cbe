# How the programs of a server are linked. They contain the C++ library, and need no glibc above 2.34
# (test/unit/native/symbols.test.ts). The unused parts of that library are left out, because one of them calls
# arc4random (2.36). libgcc is not linked in, because its unwinder calls _dl_find_object (2.35).
{
  'ldflags': ['-pthread', '-static-libstdc++', '-Wl,--exclude-libs,libstdc++.a', '-Wl,--gc-sections'],
}
