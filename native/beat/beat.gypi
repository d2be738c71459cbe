# beat.node is the addon that the agent loads. holdfastd is the process that contains the heartbeat
# thread and keeps the agent running. It links the C++ runtime statically, so it only needs libc and libgcc.
{
  'variables': {
    'beat_files': [
      'control.cc',
      'engine.cc',
      'engine_ask.cc',
      'engine_lans.cc',
      'engine_lease.cc',
      'engine_receive.cc',
      'engine_report.cc',
      'engine_standby.cc',
      'health_port.cc',
      'notify.cc',
      'offer_device.cc',
      'offers.cc',
      'socket_deadline.cc',
      'sockets.cc',
      'thread.cc',
      'wire.cc',
      '../common/sha256.cc',
      '../common/netlink.cc',
    ],
  },
  'targets': [
    {
      'target_name': 'beat',
      'includes': ['../addon.gypi'],
      'sources': ['addon.cc'],
    },
    {
      'target_name': 'holdfastd',
      'type': 'executable',
      'includes': ['../common.gypi', '../program.gypi'],
      'sources': [
        '<@(beat_files)',
        'holdfastd.cc',
        'keeper.cc',
        'process.cc',
        'releases.cc',
      ],
    },
  ],
}
