# link.node: addresses, neighbours and announcements. native/Makefile lists the tests of its engine.
{
  'variables': {
    'link_engine_files': [
      'address.cc',
      'announce.cc',
      'engine.cc',
      'frames.cc',
      'monitor.cc',
      'notify.cc',
      'routes.cc',
      'sockets.cc',
      'tap.cc',
      'tickle.cc',
      '../common/netlink.cc',
    ],
  },
  'targets': [
    {
      'target_name': 'link',
      'includes': ['../addon.gypi'],
      'sources': ['addon.cc', '<@(link_engine_files)'],
    },
  ],
}
