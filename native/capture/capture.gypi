# capture.node: settings of libpcap that the package `cap` does not offer.
{
  'targets': [
    {
      'target_name': 'capture',
      'includes': ['../addon.gypi'],
      'sources': ['addon.cc'],
      'libraries': ['-lpcap'],
    },
  ],
}
