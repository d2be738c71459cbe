/** The preset for a NAT gateway, whose connections conntrackd copies to the secondary. */
import type { Preset } from './preset.ts';

const hasOwnSync = `grep -qiE '^\\s*Sync\\b' /etc/conntrackd/conntrackd.conf`;

/** The socket is that of Debian's configuration, so that the command `conntrackd` needs no option. */
const configuration = `Sync {
  Mode FTFW {
    StartupResync on
  }
  UDP {
    IPv4_address %LOCAL%
    IPv4_Destination_Address %PEER%
    Port 3780
    Interface %DEVICE%
    Checksum on
  }
}
General {
  Systemd on
  Syslog on
  HashSize 32768
  HashLimit 524288
  LockFile /run/conntrackd/lock
  UNIX {
    Path /var/run/conntrackd.sock
  }
  NetlinkBufferSize 2097152
  NetlinkBufferSizeMaxGrowth 8388608
  Filter From Userspace {
    Address Ignore {
      IPv4_address 127.0.0.1
      IPv4_address %LOCAL%
      IPv4_address %PEER%
    }
  }
}
`;

/** systemd removes the runtime directory, and with it the lock that would keep a killed daemon from starting again. */
const unit = `[Unit]
Wants=network-online.target
After=network-online.target
[Service]
RuntimeDirectory=conntrackd
ExecStart=
ExecStart=/usr/sbin/conntrackd -C /etc/conntrackd/holdfast.conf
`;

export const gateway: Preset = {
  name: 'gateway',
  units: ['conntrackd'],
  mode: 'mirror',
  everywhere: ['conntrackd'],
  directories: [],
  compare: ['/etc/nftables.conf'],
  ready: { exec: 'grep -qx 1 /proc/sys/net/ipv4/ip_forward' },
  files: [
    { path: '/etc/conntrackd/holdfast.conf', text: configuration, unless: hasOwnSync },
    {
      path: '/etc/systemd/system/conntrackd.service.d/holdfast-sync.conf',
      text: unit,
      unless: hasOwnSync,
    },
  ],
  hooks: {
    // The peer's connections go into the kernel, and are announced as our own. Without them, new ones still work.
    beforeStart: 'for step in -c -f -R -B; do conntrackd $step || true; done',
    onStandby: 'conntrackd -t; conntrackd -n',
  },
  prerequisites: [
    {
      check: 'grep -qx 1 /proc/sys/net/ipv4/ip_forward',
      problem: 'The server does not forward packets.',
      remedy: 'Set net.ipv4.ip_forward=1 in /etc/sysctl.conf, and run `sysctl -p`.',
    },
  ],
  notes: [
    'Connections survive a takeover only if they are translated to the outer virtual IP: use "snat to", not "masquerade".',
    'conntrackd uses UDP port 3780 without authentication, so let only the other server reach it.',
  ],
};
