# holdfast-host-name.so: the library that gives a service the same host name on both servers.
{
  'targets': [
    {
      'target_name': 'holdfast-host-name',
      'type': 'shared_library',
      'product_prefix': '',
      'includes': ['../common.gypi'],
      # No function here has a buffer on its stack, so audit tools would otherwise miss the stack protector.
      'cflags': ['-fPIC', '-fstack-protector-all'],
      'ldflags': ['-Wl,--as-needed'],
      'libraries': ['-ldl'],
      'sources': ['host_name.cc'],
    },
  ],
}
