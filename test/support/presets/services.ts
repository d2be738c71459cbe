/** What the presets for mail, files, messages, containers and gateways must find. */
import { unit } from '../lab/contract/row.ts';
import { presetRows } from '../lab/contract/rows.ts';
import { type Debian, lines } from '../lab/contract/service-rows.ts';
import { onPrimary, onSecondary, type Subject } from './findings.ts';

const rejected = /rejects its configuration/;

function dovecot(debian: Debian): Subject {
  const isOld = debian === 12;
  const head = isOld
    ? ['passdb {', 'driver = pam', '}']
    : ['dovecot_config_version = 2.4.0', 'dovecot_storage_version = 2.4.0', 'passdb pam {', '}'];
  const runs = (...settings: string[]): string =>
    `systemctl stop imap; ${lines(...head, 'protocols = imap', 'ssl = no', ...settings)} >/etc/imap.conf
    systemctl start imap`;
  const at = (path: string, name = 'mail_location'): string =>
    isOld
      ? `${name} = maildir:${path}`
      : `mail_driver = maildir\nmail_path = ${path.replace('%u', '%{user}')}`;
  const fixed = isOld
    ? 'userdb {\ndriver = static\nargs = uid=4000 home=/srv/homes/%u\n}'
    : 'userdb static {\nfields {\nuid = 4000\nhome = /srv/homes/%{user}\n}\n}';
  const listed = isOld
    ? 'userdb {\ndriver = passwd-file\nargs = /etc/users\n}'
    : 'userdb passwd-file {\npasswd_file_path = /etc/users\n}';
  const own = isOld ? 'userdb_mail=maildir:/srv/own' : 'userdb_mail_path=/srv/own';
  return {
    packages: ['dovecot-imapd'],
    units: 'imap.service',
    situations: {
      'as shipped, mail is in home directories': {
        given:
          'useradd -m ann; echo ssl=no >/etc/dovecot/conf.d/10-ssl.conf; systemctl start dovecot',
        env: 'SERVICES=dovecot.service',
        prints: /^data \/home\/ann$.*^data \/var\/mail$/ms,
      },
      'another unit has its own configuration, with virtual users': {
        given: `systemctl stop dovecot; mkdir -p /var/vmail /srv/homes/bea /srv/own '/srv/for all'
          ${unit('imap', 'Type=notify', 'ExecStart=/usr/sbin/dovecot -F -c /etc/imap.conf')}
          ${runs(at('/var/vmail/%u'), fixed)}`,
        data: ['/var/vmail'],
        prints: /^alike the checksum of \/etc\/imap.conf: \d/m,
      },
      'a namespace lies elsewhere': {
        given: runs(
          at('/var/vmail/%u'),
          fixed,
          'namespace all {',
          at('/srv/for all', 'location'),
          '}',
        ),
        data: ['/var/vmail', '/srv/for all'],
      },
      'the user database has a pattern for homes': {
        given: runs(at('~/mail'), fixed),
        data: ['/srv/homes'],
      },
      'the user database names a home and a mailbox': {
        given: `${lines('bea::4000:4000::/srv/homes/bea::', `cy::4000:4000::/none::${own}`)} >/etc/users
          ${runs(at('~/mail'), listed)}`,
        data: ['/srv/homes/bea', '/srv/own'],
      },
      'many homes are reported as their parent': {
        given: `for n in $(seq 1500); do echo u$n::4000:4000::/srv/homes/u$n::; done >/etc/users
          ${runs(at('~/mail'), listed)}`,
        data: ['/srv/homes'],
      },
      'the user database does not answer': {
        given: 'systemctl stop imap',
        problem: /does not list its users/,
      },
      'the secondary does not ask for users': { env: onSecondary, data: [] },
      'no mailbox can be found': {
        given: runs(at('/none/%u'), fixed),
        problem: /mailboxes of imap.service cannot be found/,
      },
      'a setting is mistyped': { given: 'echo bogus=1 >>/etc/imap.conf', problem: rejected },
    },
  };
}

function postfix(debian: Debian): Subject {
  const second = debian === 12 ? 'postfix@postfix-out' : 'postfix@out';
  const first = ['/var/spool/postfix', '/var/mail'];
  return {
    packages: ['postfix'],
    units: 'postfix.service',
    situations: {
      'one instance': {
        given:
          'cp /usr/share/postfix/main.cf.debian /etc/postfix/main.cf; postconf myhostname=mail.test',
        data: first,
      },
      'a second instance': {
        given: `postmulti -e init; postmulti -I postfix-out -e create; mkdir /srv/boxes
          postconf -c /etc/postfix-out virtual_mailbox_base=/srv/boxes`,
        env: `SERVICES=postfix,${second}`,
        data: [...first, '/var/spool/postfix-out', '/var/lib/postfix-out', '/srv/boxes'],
      },
      'delivery to home directories': {
        given: 'useradd -m ann; postconf home_mailbox=Maildir/',
        prints: /^data \/home\/ann$/m,
      },
      'a line is mistyped': { given: 'echo bogus >>/etc/postfix/main.cf', problem: rejected },
    },
  };
}

const sambaState = ['/var/lib/samba', '/var/lib/samba/private'];
const samba: Subject = {
  packages: ['samba'],
  units: 'smbd.service',
  situations: {
    'a file that /etc/default/samba names': {
      given: `mkdir '/srv/our files' /srv/users; useradd -mu 4002 -d /srv/bob bob; printf 'a\\na\\n' | smbpasswd -sa bob
        ${lines('[a]', 'path = /srv/our files', '[b]', 'path = /srv/users/%U', '[homes]')} >/etc/smb.conf
        echo 'SMBDOPTIONS="-d 1 --configfile=/etc/smb.conf"' >/etc/default/samba`,
      data: [...sambaState, '/srv/our files', '/srv/users'],
    },
    'writable home directories': {
      given: 'echo writable = yes >>/etc/smb.conf',
      data: [...sambaState, '/srv/our files', '/srv/users', '/srv/bob'],
    },
    "a user shares their own folder, and another's": {
      given: `usermod -aG sambashare bob; install -do bob /srv/mine; cd /var/lib/samba/usershares
        runuser -u bob -- sh -c 'echo path=/srv/mine >a; echo path=/etc/cron.d >b'`,
      data: [...sambaState, '/srv/our files', '/srv/users', '/srv/bob', '/srv/mine'],
    },
    'the secondary reads the users from a read-only copy': {
      given: 'mount --bind -o ro /var/lib/samba /var/lib/samba',
      env: onSecondary,
      prints: /users: bob=4002$/,
    },
    'the runtime directory does not exist on the secondary': {
      given: `sed -i '1i cache directory = /run/archive' /etc/smb.conf`,
      env: onSecondary,
    },
    'a user lacks an account': {
      given: 'userdel bob',
      env: onSecondary,
      prints: /users: bob=none$/,
    },
    'a setting is mistyped': {
      given: 'echo writable = perhaps >>/etc/smb.conf',
      problem: rejected,
    },
  },
};

const broker = '/etc/mosquitto/mosquitto.conf';
const mosquitto: Subject = {
  packages: ['mosquitto'],
  units: 'mosquitto.service',
  situations: {
    'as shipped': { data: ['/var/lib/mosquitto'] },
    'a short configuration': {
      given: `${lines('listener 1883', 'allow_anonymous true')} >${broker}`,
      problem: /include_dir.*\n.*has no directory/,
    },
    'the last file names the store, with CR LF': {
      given: `install -do mosquitto '/srv/our store'; cd /etc/mosquitto/conf.d; printf "include_dir $PWD/" >>${broker}
        echo persistence_location /srv >a.conf; printf 'persistence_location /srv/our store/ \\r\\n' >B.conf`,
      data: ['/srv/our store'],
    },
    'a later file overrides ours': {
      given: 'cd /etc/mosquitto/conf.d; rm a.conf; echo autosave_interval 60 >zzz.conf',
      problem: /or overrides it/,
    },
    'a persistence plug-in': {
      given: 'echo plugin /usr/lib/mosquitto_persist_sqlite.so >/etc/mosquitto/conf.d/zzz.conf',
      problem: /persistence plug-in/,
    },
    'the protected broker saves': {
      given: `cd /etc/mosquitto/conf.d; rm zzz.conf; cp $PRESET/zz-holdfast.conf .
        cd /etc/systemd/system; mkdir mosquitto.service.d
        printf '%s\\n' [Service] Environment=LD_PRELOAD=$SAFEUSERBIN/build/Release/holdfast-mosquitto.so >mosquitto.service.d/a.conf
        systemctl daemon-reload; systemctl start mosquitto; $PRESET/after_start`,
      env: onPrimary,
    },
    'it cannot save': {
      given: `chown root '/srv/our store'; ! $PRESET/after_start`,
      env: onPrimary,
      problem: /^risk .*does not save/,
    },
  },
};

const podman: Subject = {
  packages: presetRows.podman.packages,
  units: 'box.service',
  situations: {
    'the container does not run': {
      given: presetRows.podman.given,
      problem: /no container of box/,
    },
    'it runs': {
      given: 'systemctl start box; until podman ps -q | grep .; do systemctl is-active box; done',
      data: ['/srv/volume'],
      prints: /^process \d+$/m,
    },
    'a variable names an image that is missing, and the name would stay taken': {
      given: unit(
        'other',
        'Environment=TAG=2',
        `ExecStart=podman run --name a localhost/shop:\${TAG}`,
      ),
      env: `${onSecondary} SERVICES=other`,
      problem: /--replace.*\n.*image of the container is missing/,
    },
    'the image is there': {
      given: 'podman tag localhost/shop localhost/shop:2',
      env: `${onSecondary} SERVICES=other`,
      problem: /^.*--replace.*$/,
    },
    'single files are mounted, and an anonymous volume lasts': {
      given: `mkdir /srv/single; touch /srv/single/shop.db /etc/shop.ini
        podman create --name kept --network host --cgroups disabled --ulimit nofile=1024 \\
          --ulimit nproc=4096 -v /srv/single/shop.db:/db -v /etc/shop.ini:/ini:ro -v /unnamed \\
          localhost/shop /bin/busybox sleep 999
        ${unit('kept', 'ExecStart=/usr/bin/podman start -a kept', 'KillSignal=SIGKILL')}
        systemctl start kept; until podman ps | grep kept; do systemctl is-active kept; done`,
      env: 'SERVICES=kept',
      data: ['/srv/single'],
      prints: /^compare \/etc\/shop\.ini$/m,
      problem: /keeps an anonymous volume/,
    },
    'Podman fails': {
      given: 'echo [ >/etc/containers/storage.conf',
      problem: /does not list its containers/,
    },
  },
};

const gateway: Subject = {
  packages: ['conntrackd'],
  units: '',
  situations: {
    'no forwarding': { given: 'sysctl net.ipv4.ip_forward=0', problem: /does not forward/ },
    'the daemon only collects statistics': {
      given: 'sysctl net.ipv4.ip_forward=1; systemctl start conntrackd',
      env: onPrimary,
      problem: /copies no connections/,
    },
    'it is frozen, which does not hold up a start': {
      given: 'systemctl kill -s STOP conntrackd; $PRESET/before_start',
      env: onPrimary,
      problem: /^risk conntrackd does not answer/,
    },
  },
};

export const serviceSubjects = (debian: Debian): Record<string, Subject> => ({
  'mail-dovecot': dovecot(debian),
  'mail-postfix': postfix(debian),
  samba,
  mosquitto,
  podman,
  gateway,
});
