# holdfast-observer records the files that applications use. filter.gypi has the flags for BPF.
{
  'targets': [
    {
      'target_name': 'observer_bpf',
      'type': 'none',
      'actions': [
        {
          'action_name': 'observer_bpf',
          'inputs': ['observer.bpf.c', 'abi.h', 'kernel.bpf.h'],
          'outputs': ['<(PRODUCT_DIR)/observer.bpf.o'],
          'action': ['<(bpf_clang)', '<@(bpf_cflags)', '-I/usr/include/<!(gcc -print-multiarch)',
                     '-Inative', '-c', 'native/observer/observer.bpf.c', '-o', '<@(_outputs)'],
        },
      ],
    },
    {
      'target_name': 'holdfast-observer',
      'type': 'executable',
      'includes': ['../common.gypi', '../program.gypi'],
      'sources': ['access_log.cc', 'hook.cc', 'main.cc', 'mounts.cc'],
      'libraries': ['-lbpf'],
    },
  ],
}
