/** Errors of the native engines, as reported to TypeScript. */
export const nativeErrors = {
  'HF-NATIVE-001': {
    sentence: 'cannot load the native engine {engine}: {reason}',
    hint: 'Run `npm run build`. On a new machine, it prints the packages that it needs.',
  },
  'HF-NATIVE-010': {
    sentence: 'cannot attach the packet filter to {device}: {reason}',
    hint: 'This requires root (or CAP_BPF, CAP_NET_ADMIN and CAP_SYS_ADMIN), a suitable kernel (see docs/operate/install.md#platforms), and an Ethernet device.',
  },
  'HF-NATIVE-011': {
    sentence: 'the packet filter cannot hold this configuration: {reason}',
    hint: 'Reduce the number of virtual IPs, rules or groups on this device; see "Limits" in docs/internals/filter.md.',
  },
  'HF-NATIVE-012': {
    sentence: 'the packet filter on {device} rejected the new configuration: {reason}',
    hint: 'The old configuration stays in force. `holdfast why` shows what the device and the kernel report.',
  },
  'HF-NATIVE-013': {
    sentence: 'cannot read the list of TCP connections: {reason}',
    hint: 'The kernel needs CONFIG_INET_DIAG (modules inet_diag and tcp_diag).',
  },
  'HF-NATIVE-014': {
    sentence:
      'settings of {device} that its virtual IPs need were removed and cannot be restored: {reason}',
    hint: 'Holdfast tries again every second. `ip -d link show {device}` and `tc qdisc show dev {device}` show what other programs have set up there. Remove that, or move the virtual IPs to another device.',
  },
  'HF-NATIVE-020': {
    sentence: 'the kernel refused {what}: {reason}',
    hint: 'Check that the device exists, that IPv6 is enabled on it if needed, and that the agent runs as root.',
  },
} as const;
