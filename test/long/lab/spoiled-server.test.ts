/** Spoils the disk, the network and the units of a secondary. */
import { spoil, type Way } from '../../support/lab/spoiled/table.ts';

const dropIns = '/etc/systemd/system/shop.service.d';

const ways: readonly Way[] = [
  {
    name: 'the disk is nearly full',
    spoil: 'fallocate -l 62m /srv/disk/ballast',
    repair: 'rm /srv/disk/ballast',
    cause: /s2.*running out of space/,
  },
  {
    name: 'the inodes are nearly used up',
    spoil: 'mkdir /srv/disk/many; cd /srv/disk/many; touch $(seq 1920)',
    repair: 'rm -r /srv/disk/many',
    cause: /s2.*running out of inodes/,
  },
  {
    name: "the unit's program is missing",
    spoil: 'mv /usr/local/bin/shop /var/backups',
    repair: 'mv /var/backups/shop /usr/local/bin',
    cause: /s2.*needs the program \/usr\/local\/bin\/shop/,
    blocks: true,
  },
  {
    name: "the unit's user is missing",
    spoil: 'userdel shop',
    repair: 'useradd -u 4000 shop',
    cause: /s2.*needs the user shop/,
    blocks: true,
  },
  {
    name: 'the unit has other settings',
    spoil: `mkdir ${dropIns}; printf '[Service]\\nEnvironment=WORD=hunter2\\n' >${dropIns}/own.conf; systemctl daemon-reload`,
    repair: `rm -r ${dropIns}; systemctl daemon-reload`,
    cause: /differ in the unit shop.service/,
  },
  {
    name: 'the unit is enabled',
    spoil: 'systemctl enable shop',
    repair: 'systemctl disable shop',
    cause: /s2.*starts shop at boot/,
  },
  {
    name: 'another program has the port of the readiness check',
    spoil: `systemd-run -u squatter python3 -m http.server -d /etc/shop 8080
      until ss -Hltn | grep -q :8080; do sleep 0.1; done`,
    repair: 'systemctl stop squatter',
    cause: /s2.*listens on port 8080/,
  },
  {
    name: 'iptables rejects the port',
    spoil: 'iptables -A INPUT -p tcp --syn --dport 8080 -j REJECT',
    repair: 'iptables -F INPUT',
    cause: /firewall.*port 8080/,
    blocks: true,
  },
  {
    name: 'the device of the virtual IP is down',
    spoil: 'ip link set eth0 down',
    repair: 'ip link set eth0 up',
    cause: /s2.*device eth0/,
    blocks: true,
  },
  {
    name: 'the secondary cannot reach the witness',
    spoil: 'iptables -A OUTPUT -d 10.51.0.3 -j DROP',
    repair: 'iptables -F OUTPUT',
    cause: /s2 cannot use the arbiter/,
    blocks: true,
  },
];

const smallDisk = 'mkdir /srv/disk; mount -t tmpfs -o size=64m,nr_inodes=2000 none /srv/disk';
spoil('a secondary that could not run a unit', 'mirror', ways, smallDisk);
