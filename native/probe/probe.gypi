# holdfast-probe: small processes that the agent starts for its monitors, because their system calls may hang.
{
  'targets': [
    {
      'target_name': 'holdfast-probe',
      'type': 'executable',
      'includes': ['../common.gypi', '../program.gypi'],
      'sources': ['commands.cc', 'disk.cc', 'ends.cc', 'main.cc', 'userspace.cc', 'watchdog.cc'],
    },
  ],
}
