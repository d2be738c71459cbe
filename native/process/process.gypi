# process.node: starts programs without copying the agent. test/unit/native/process.test.ts tests it.
{
  'targets': [
    {
      'target_name': 'process',
      'includes': ['../addon.gypi'],
      'sources': ['addon.cc', 'spawn.cc'],
    },
  ],
}
