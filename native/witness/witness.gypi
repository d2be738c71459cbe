# holdfast-witness: an arbiter's register, which runs on a separate machine. It links the C++ runtime
# statically, so it only needs libc, libgcc and the system's OpenSSL (TLS 1.3).
{
  'targets': [
    {
      'target_name': 'holdfast-witness',
      'type': 'executable',
      'includes': ['../common.gypi', '../program.gypi'],
      'sources': [
        'arguments.cc',
        'clusters.cc',
        'connection.cc',
        'failure.cc',
        'https.cc',
        'join.cc',
        'json.cc',
        'keys.cc',
        'list.cc',
        'main.cc',
        'orders.cc',
        'server.cc',
        'store.cc',
        'unit.cc',
        '../common/member_list.cc',
        '../common/sha256.cc',
        '../common/tls_identity.cc',
      ],
      'defines': ['HOLDFAST_VERSION="<!(node -p "require(\'./package.json\').version")"'],
      'libraries': ['-lssl', '-lcrypto'],
    },
  ],
}
