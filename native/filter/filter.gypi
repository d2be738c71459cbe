{
  'variables': {
    # Shared by all BPF objects. The multiarch directory contains asm/types.h.
    'bpf_clang%': 'clang',
    'bpf_cflags': ['-O2', '-g', '-Wall', '-Wextra', '-Wno-unused-parameter', '-Werror', '-target', 'bpf', '-mcpu=v3',
                   '-DTARGET_<(target_arch)', '-ffile-prefix-map=<(module_root_dir)=.'],
  },
  'targets': [
    {
      'target_name': 'filter_bpf',
      'type': 'none',
      'actions': [
        {
          'action_name': 'farm_bpf',
          'inputs': [
            'farm.bpf.c', 'farm_abi.h', 'farm_hash.h', 'farm_flow.bpf.h', 'farm_place.bpf.h',
            'farm_ask.bpf.h', 'farm_session.bpf.h', 'farm_decide.bpf.h', 'farm_neighbour.bpf.h',
            '../common/standby_map.h', '../common/probe_mark.h', 'farm_standby.bpf.h', 'farm_probe.bpf.h',
            'farm_conntrack.bpf.h', 'farm_dynamic.bpf.h', 'farm_mss.bpf.h',
          ],
          'outputs': ['<(PRODUCT_DIR)/farm.bpf.o'],
          'action': ['<(bpf_clang)', '<@(bpf_cflags)', '-I/usr/include/<!(gcc -print-multiarch)',
                     '-Inative', '-c', 'native/filter/farm.bpf.c', '-o', '<@(_outputs)'],
        },
        {
          'action_name': 'farm_conntrack_bpf',
          # It has the same sources, so it is rebuilt whenever that object is.
          'inputs': ['<(PRODUCT_DIR)/farm.bpf.o'],
          'outputs': ['<(PRODUCT_DIR)/farm_conntrack.bpf.o'],
          'action': ['<(bpf_clang)', '<@(bpf_cflags)', '-I/usr/include/<!(gcc -print-multiarch)',
                     '-DFARM_CONNTRACK', '-Inative', '-c', 'native/filter/farm.bpf.c', '-o', '<@(_outputs)'],
        },
        {
          'action_name': 'tunnel_bpf',
          'inputs': ['tunnel.bpf.c', 'tunnel_abi.h', 'farm_abi.h'],
          'outputs': ['<(PRODUCT_DIR)/tunnel.bpf.o'],
          'action': ['<(bpf_clang)', '<@(bpf_cflags)', '-I/usr/include/<!(gcc -print-multiarch)',
                     '-Inative', '-c', 'native/filter/tunnel.bpf.c', '-o', '<@(_outputs)'],
        },
        {
          'action_name': 'guest_bpf',
          'inputs': ['guest.bpf.c', 'farm_abi.h'],
          'outputs': ['<(PRODUCT_DIR)/guest.bpf.o'],
          'action': ['<(bpf_clang)', '<@(bpf_cflags)', '-I/usr/include/<!(gcc -print-multiarch)',
                     '-Inative', '-c', 'native/filter/guest.bpf.c', '-o', '<@(_outputs)'],
        },
        {
          'action_name': 'bench_bpf',
          'inputs': ['bench.bpf.c'],
          'outputs': ['<(PRODUCT_DIR)/filter_bench.bpf.o'],
          'action': ['<(bpf_clang)', '<@(bpf_cflags)', '-I/usr/include/<!(gcc -print-multiarch)',
                     '-c', 'native/filter/bench.bpf.c', '-o', '<@(_outputs)'],
        },
      ],
    },
    {
      'target_name': 'filter',
      'includes': ['../addon.gypi'],
      'dependencies': ['filter_bpf'],
      'sources': ['addon.cc', 'choice.cc', 'conntrack.cc', 'filter.cc', 'generator.cc', 'guest.cc', 'hook.cc', 'mend.cc', 'object.cc', 'pins.cc', 'rig.cc', 'sessions.cc', 'shadow.cc', 'sockets.cc', 'tc.cc', 'tunnel.cc', 'veth.cc'],
      'libraries': ['-lbpf'],
    },
  ],
}
