# holdfast-mosquitto.so: the library that the preset for Mosquitto loads into the broker.
{
  'targets': [
    {
      'target_name': 'holdfast-mosquitto',
      'type': 'shared_library',
      'product_prefix': '',
      'includes': ['../common.gypi'],
      'cflags': ['-fPIC'],
      'ldflags': ['-Wl,--as-needed'],
      'libraries': ['-ldl'],
      'sources': ['save_first.cc'],
    },
  ],
}
