/** The rules by which a path needs neither replication nor comparison. None touches a disk. */

/** Matches each of these patterns, which blanks separate, and everything below it. */
const anyOf = (patterns: string): RegExp =>
  new RegExp(`^(?:${patterns.trim().split(/\s+/).join('|')})(?:/|$)`);

const identity = anyOf(String.raw`
  /etc/(?:hostname|hostid|hosts|machine-id|machine-info|fstab|crypttab|mtab|adjtime)
  /etc/(?:passwd|group|g?shadow|sub[ug]id)[-+]? /etc/krb5\.keytab /etc/ssh/ssh_host_[^/]*
  /etc/(?:network|netplan|NetworkManager|systemd/network|resolv\.conf|resolvconf|udev|cloud)
  /etc/(?:lvm|mdadm|iscsi/initiatorname\.iscsi|nvme) /etc/ssl/\w+/ssl-cert-snakeoil\.\w+
  /(?:etc|var/lib)/holdfast(?:-witness)? /var/lib/(?:dbus|systemd) /(?:root|home/[^/]+)/\.ssh /boot`);

const system = anyOf(String.raw`
  /etc/(?:localtime|timezone|environment|profile|profile\.d|bash\.bashrc|shells|motd|networks)
  /etc/(?:nsswitch|host|gai|locale|ld\.so)\.conf /etc/(?:default/locale|locale\.gen|login\.defs)
  /etc/(?:pam\.d/common-[^/]*|selinux|apt|dpkg|rc.\.d|os-release|debian_version)
  /etc/systemd/(?:\w+\.conf|system/[^/]*\.(?:wants|requires)) /root/\.(?:profile|bashrc)
  /var/lib/(?:apt|dpkg|rpm|ucf|sss|sudo) /usr/lib/(?:holdfast[^/]*|modules) /usr/sbin/policy-rc\.d
  /etc/cron(?:tab|\.\w+) /var/(?:spool/cron|backups) /usr/local/(?:lib/systemd|bin/holdfast[^/]*)
  /usr/lib/(?:lsb/init-functions\.d|[^/]+/(?:libnss_|security/pam_(?:systemd|cap))[^/]*)
  /etc/locale\.alias /usr/share/locale`);

const access = anyOf(String.raw`
  /etc/(?:ssh|dropbear|sudoers(?:\.d)?|sudo(?:-ldap|_logsrvd)?\.conf|doas\.conf|polkit-1|securetty)
  /etc/(?:pam\.d|pam\.conf|security|login\.defs|nologin|nsswitch\.conf|netgroup|ld\.so\.preload)
  /etc/(?:s?hosts\.equiv|(?:hosts|cron|at)\.(?:allow|deny)|selinux|apparmor(?:\.d)?|audit)
  /etc/(?:sssd|ipa|krb5\.conf(?:\.d)?|(?:nslcd|nscd|realmd|libnss-ldap|pam_\w+)\.(?:conf|secret))
  /etc/(?:nftables(?:\.conf|\.d)?|ip6?tables[^/]*|ipset[^/]*|ufw|firewalld|ferm|shorewall6?|fail2ban)
  /etc/(?:wireguard|openvpn|ipsec\.\w+|swanctl|strongswan\.\w+|tinc|ppp|wpa_supplicant|frr|bird)
  /etc/(?:sysctl\.(?:conf|d)|iproute2|dhcp/dhclient[^/]*|dhcpcd\.conf|networkd-dispatcher)
  /etc/(?:default|sysconfig)/(?:sshd?|dropbear|sssd|ufw|ip6?tables|nftables\.conf|network[^/]*)
  /etc/systemd/(?:logind|networkd|resolved)\.conf(?:\.d)?
  /var/lib/(?:sss|sudo|polkit-1|extrausers|tailscale|zerotier-one)
  /(?:root|home/[^/]+)/\.(?:[rs]hosts|k5login|google_authenticator)`);

const generated = anyOf(String.raw`
  /etc/(?:ld\.so\.cache|alternatives|\.java) /usr/lib/(?:locale|udev/hwdb\.bin) /usr/share/mime
  /etc/ssl/certs/(?:ca-certificates\.crt|java|[0-9a-f]{8}\.\d) /etc/pki/ca-trust/extracted
  /usr/.*\.(?:cache|jsa|compiled) .*/__pycache__ .*/\.rnd .*/\.well-known/acme-challenge`);

/** These directories are shared by many programs, but one below them may belong to an application. */
const shared =
  /^\/(?:etc|opt|mnt|media|root|tmp|usr(?:\/(?:local|lib|share))?|var(?:\/(?:cache|lib(?:\/(?:private|docker|container[ds]))?|local|log|opt|spool|tmp))?)?$/;
const ofSystem =
  /^\/(?:boot|dev|proc|run|sys|(?:usr\/)?(?:s?bin|lib\/(?:modules|systemd))|etc\/(?:network|ssh|systemd)|var\/lib\/(?:apt|dpkg|systemd))(?:\/|$)/;

/** Returns true for a server's name, addresses, disks, accounts and keys, which are never copied. */
export const isIdentity = (path: string): boolean => identity.test(path);

/** Returns true for settings and records of the operating system, which most programs read. */
export const isOfSystem = (path: string): boolean => system.test(path);

/** Returns true for what decides who can enter or reach a server. It is copied only if it is named. */
export const isAccessSetting = (path: string): boolean => access.test(path);

/** Returns true for what each server derives from its other files. */
export const isGenerated = (path: string): boolean => generated.test(path);

/** Returns true for a directory that cannot be replicated, because the secondary needs it too. */
export const belongsToServer = (path: string): boolean => shared.test(path) || ofSystem.test(path);

const common =
  /^\/(?:srv|home(?:\/[^/]+)?|etc\/(?:default|ssl(?:\/(?:certs|private))?)|usr\/local\/(?:s?bin|etc|lib|share))$/;

/** Returns true for a directory that is never taken as a whole, unless the administrator says so. */
export const isCommonFolder = (path: string): boolean => belongsToServer(path) || common.test(path);

const tree = /^\/(?:opt|srv|var\/www|usr\/local\/(?:lib|share))\/[^/]+/;

/** Code and pages are read on demand, so one of their files stands for the whole installation. */
export const treeOf = (path: string): string => tree.exec(path)?.[0] ?? path;

/** Returns true for a unit behind nsswitch.conf, which any program may ask for users and groups. */
export const isNameService = (unit: string): boolean =>
  /^(?:winbind|sssd.*|nslcd|u?nscd)\.service$/.test(unit);

/** Returns true for a unit that runs all the containers of a server. */
export const isEngine = (unit: string): boolean =>
  /^(?:docker|containerd|podman|snap\.docker\.dockerd)\.(?:service|socket)$/.test(unit);
