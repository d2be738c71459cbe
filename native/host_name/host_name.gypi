# holdfast-host-name.so: the library that gives a service the same host name on both servers.
{
  'targets': [
    {
      'target_name': 'holdfast-host-name',
      'type': 'shared_library',
      'product_prefix': '',
      'includes': ['../common.gypi'],
      'cflags': ['-fPIC', '-U_FORTIFY_SOURCE'],
      'ldflags': ['-Wl,--as-needed'],
      'libraries': ['-ldl'],
      'sources': ['host_name.cc'],
    },
  ],
}
