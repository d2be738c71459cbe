{
  'targets': [
    {
      # Checks that the marks cover all differences between two servers. For the tests; not installed.
      'target_name': 'replica_marked',
      'type': 'executable',
      'includes': ['../../common.gypi'],
      'dependencies': ['replica_engine'],
      'sources': ['replica_marked.cc'],
      'ldflags': ['-pthread'],
    },
  ],
}
