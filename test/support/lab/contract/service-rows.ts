/** Rows with a second instance, or with data and ports in other places than Debian's. */
import { curl, type Row, unit, vip } from './row.ts';
import { presetRows } from './rows.ts';

export type Debian = 12 | 13;

export const lines = (...all: string[]): string => `printf '%s\\n' '${all.join("' '")}'`;
const protect = (units: string): string => `protect ${units} --timing vm --vip ${vip}`;

const { mail, samba, mosquitto, podman } = presetRows;

const dovecotSettings = {
  12: lines(
    'mail_location = maildir:/srv/vmail/%n',
    'ssl_cert = </etc/mail.pem',
    'ssl_key = </etc/mail.pem',
    'passdb {',
    'driver = static',
    'args = password=secret',
    '}',
  ),
  13: lines(
    'dovecot_config_version = 2.4.0',
    'dovecot_storage_version = 2.4.0',
    'mail_driver = maildir',
    'mail_path = /srv/vmail/%{user}',
    'ssl_server_cert_file = /etc/mail.pem',
    'ssl_server_key_file = /etc/mail.pem',
    'passdb static {',
    'password = secret',
    '}',
  ),
};

/** Virtual users, a moved queue, and a Dovecot that only speaks TLS. It alone is frozen. */
export const movedMail = (debian: Debian): Row => ({
  ...mail,
  given: `install -d -o 4003 -g 4003 /srv/vmail; cp -a /var/spool/postfix /srv/queue
    cp /usr/share/postfix/main.cf.debian /etc/postfix/main.cf
    printf '%s\\n' myhostname=mail.test mydestination= alias_maps= smtpd_peername_lookup=no \
      queue_directory=/srv/queue virtual_mailbox_domains=mail.test virtual_mailbox_base=/srv/vmail \
      virtual_mailbox_maps=static:ann/ virtual_uid_maps=static:4003 virtual_gid_maps=static:4003 \
      >>/etc/postfix/main.cf
    openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=mail.test -keyout - >/etc/mail.pem
    { ${dovecotSettings[debian]}
      ${lines('protocols = imap', 'mail_uid = 4003', 'mail_gid = 4003')}
      ${lines('service imap-login {', 'inet_listener imap {', 'port = 0', '}', '}')}
    } >/etc/dovecot/dovecot.conf`,
  onDisk: '',
  command: protect('postfix --ignore /var/mail'),
  stored: mail.stored.replace('IMAP4', 'IMAP4_SSL'),
  frozen: /sbin\/dovecot/,
});

const otherSamba = (script: string): string => script.replace('smbclient', '$& -p 4450');
const otherBroker = (script: string): string =>
  script.replace('$HOST', '$& -p 18883 --psk-identity shop --psk 0123');

export const serviceRows = {
  'mail-moved': movedMail(12),
  'samba-second': {
    ...samba,
    given: `useradd -u 4004 cy; install -d -o cy /srv/archive; mkdir -p /srv/archive-state/private
      { ${lines('[global]', 'smb ports = 4450', 'state directory = /srv/archive-state', 'private dir = /srv/archive-state/private')}
        printf '%s = /run/archive\\n' 'pid directory' 'lock directory' 'cache directory' 'ncalrpc dir'
        ${lines('[files]', 'path = /srv/archive', 'read only = no')}
      } >/etc/archive.conf
      ${unit('archive', 'Type=notify', 'RuntimeDirectory=archive', 'ExecStart=/usr/sbin/smbd -F --no-process-group -s /etc/archive.conf')}`,
    onDisk: '',
    running: 'archive',
    fill: `printf 'secret\\nsecret\\n' | smbpasswd -c /etc/archive.conf -sa cy`,
    command: protect('archive'),
    request: otherSamba(samba.request).replace('bob', 'cy'),
    stored: otherSamba(samba.stored).replace('bob', 'cy'),
  },
  // The client uses the second broker, which only speaks TLS, and which alone is frozen.
  'mosquitto-second': {
    ...mosquitto,
    given: `${mosquitto.given}; install -d -o mosquitto /srv/sensors; echo shop:0123 >/etc/mosquitto/keys
      { ${lines('listener 18883', 'psk_hint shop', 'psk_file /etc/mosquitto/keys', 'allow_anonymous true')}
        ${lines('persistence true', 'persistence_location /srv/sensors/', 'autosave_on_changes true', 'autosave_interval 1')}
      } >/etc/mosquitto/sensors.conf
      ${unit('sensors', 'ExecStart=/usr/sbin/mosquitto -c /etc/mosquitto/sensors.conf')}`,
    running: 'mosquitto sensors',
    command: protect('mosquitto sensors'),
    request: otherBroker(mosquitto.request),
    stored: otherBroker(mosquitto.stored),
    frozen: /^\S*mosquitto -c \S*sensors/,
  },
  'podman-second': {
    ...podman,
    given: `${podman.given}; mkdir /srv/volume2; cd /etc/systemd/system
      sed 's/name box/&2/; s/volume/&2/; s/8080/8081/' box.service >box2.service; systemctl daemon-reload`,
    running: 'box box2',
    command: protect('box box2'),
    request: podman.request.replace('8080', '8081'),
    stored: `${curl} http://$HOST:8081/cgi-bin/run`,
    frozen: /^busybox httpd -f -p 8081/,
  },
} satisfies Record<string, Row>;
