/** The rows of the contract test, for presets and ready-made modules. */
import { cgi, curl, fromAllAddresses, type Row, unit, vip } from './row.ts';

const protect = (words: string): string => `protect ${words} --timing vm --vip ${vip}`;
const install = (template: string, ...macros: string[]): string =>
  `module install ${template} --set ${macros.join(' --set ')} --start`;

const web = { mode: 'farm', request: fromAllAddresses('http://$HOST/') } satisfies Partial<Row>;

/** A shop stores the number in the query, and answers with all that it has. */
const shopProgram = (root: string, file: string, sync = 'true'): string =>
  cgi(
    root,
    `echo $QUERY_STRING >>${file} && ${sync} && printf "Content-Type: text/plain\\r\\n\\r\\n" && cat ${file}`,
  );
const shopClient = {
  request: `${curl} "http://$HOST:8080/cgi-bin/run?$N" | grep -x $N`,
  stored: `${curl} http://$HOST:8080/cgi-bin/run`,
};
const shop = (dir: string) =>
  ({
    packages: ['busybox-static'],
    given: `mkdir -p ${dir}; ${shopProgram('/opt/shop', `${dir}/numbers`, `sync ${dir}/numbers`)}
      ${unit('shop', 'ExecStart=/bin/busybox httpd -f -p 8080 -h /opt/shop')}`,
    processes: /busybox httpd/,
    frozen: null,
  }) satisfies Partial<Row>;

/** Loads a folder as an image that has the same id on each server. `podman import` would add the time. */
const sameImage = (folder: string, name: string): string => `(cd $(mktemp -d)
  tar -cf layer.tar --sort=name --mtime=@0 -C ${folder} .
  printf '{"architecture":"%s","os":"linux","config":{},"rootfs":{"type":"layers","diff_ids":["sha256:%.64s"]}}' \\
    $(dpkg --print-architecture) "$(sha256sum layer.tar)" >config.json
  echo '[{"Config":"config.json","RepoTags":["${name}:latest"],"Layers":["layer.tar"]}]' >manifest.json
  tar -cf image.tar manifest.json config.json layer.tar; podman load -i image.tar)`;

const psql = 'psql -h $HOST -U postgres -XAtqc';
const postgresql = {
  mode: 'mirror',
  packages: ['postgresql'],
  fill: `runuser -u postgres -- psql -c 'CREATE TABLE numbers (n integer)' -c 'SELECT pg_reload_conf()'`,
  request: `${psql} "INSERT INTO numbers VALUES ($N)"`,
  stored: `${psql} 'SELECT n FROM numbers'`,
  processes: /bin\/postgres|^postgres: /,
} satisfies Partial<Row>;
const admit = (file: string): string => `echo 'host all all 10.0.0.0/8 trust' >>${file}`;

const mariadbClient = 'mariadb --no-defaults -h $HOST -u shop -psecret shop -Ne';
const mariadb = {
  mode: 'mirror',
  packages: ['mariadb-server'],
  fill: `mariadb -e "CREATE DATABASE shop; CREATE TABLE shop.numbers (n integer); GRANT ALL ON shop.* TO shop IDENTIFIED BY 'secret'"`,
  request: `${mariadbClient} "INSERT INTO numbers VALUES ($N)"`,
  stored: `${mariadbClient} 'SELECT n FROM numbers'`,
  processes: /^\S*mariadbd/,
} satisfies Partial<Row>;

const redisClient = 'REDISCLI_AUTH=secret redis-cli -e -h $HOST';
const redis = {
  mode: 'mirror',
  packages: ['redis-server'],
  request: `${redisClient} SADD numbers $N | grep -x 1`,
  stored: `${redisClient} SMEMBERS numbers`,
  processes: /^\S*redis-server/,
} satisfies Partial<Row>;

const smbclient = 'smbclient //$HOST/files -U bob%secret -c';
const remote = '10.52.0.1';

export const presetRows = {
  apache: {
    ...web,
    packages: ['apache2'],
    running: 'apache2',
    command: protect('apache2'),
    processes: /sbin\/apache2/,
  },
  nginx: {
    ...web,
    packages: ['nginx'],
    running: 'nginx',
    command: protect('nginx'),
    processes: /^nginx: /,
  },
  postgresql: {
    ...postgresql,
    given: `pg_conftool set listen_addresses '*'; ${admit('$(echo /etc/postgresql/*/main/pg_hba.conf)')}`,
    onDisk: '/var/lib/postgresql',
    running: 'postgresql',
    command: protect('postgresql'),
  },
  mariadb: {
    ...mariadb,
    given: `printf '%s\\n' [mariadbd] bind-address=0.0.0.0 skip-name-resolve >/etc/mysql/mariadb.conf.d/90-site.cnf`,
    onDisk: '/var/lib/mysql',
    running: 'mariadb',
    command: protect('mariadb'),
  },
  redis: {
    ...redis,
    given: `printf '%s\\n' 'bind 0.0.0.0' 'requirepass secret' 'appendonly yes' 'appendfsync always' >>/etc/redis/redis.conf`,
    onDisk: '/var/lib/redis',
    running: 'redis-server',
    command: protect('redis-server'),
  },
  haproxy: {
    ...web,
    packages: ['haproxy', 'busybox-static'],
    remote: 'mkdir /run/site; echo ok >/run/site/index.html; busybox httpd -p 8000 -h /run/site',
    given: `printf '%s\\n' 'listen site' 'bind :80' 'server one 10.50.0.4:8000' >>/etc/haproxy/haproxy.cfg`,
    running: 'haproxy',
    command: protect('haproxy'),
    processes: /sbin\/haproxy/,
  },
  mail: {
    mode: 'mirror',
    packages: ['postfix', 'dovecot-imapd'],
    // By default, Dovecot and Postfix take a mailbox's two locks in opposite orders, and can block each other.
    given: `useradd -u 4001 -md /srv/ann ann; echo ann:secret | chpasswd
      printf '%s\\n' ssl=no disable_plaintext_auth=no 'mbox_write_locks=dotlock fcntl' >/etc/dovecot/conf.d/10-ssl.conf
      cp /usr/share/postfix/main.cf.debian /etc/postfix/main.cf
      printf '%s\\n' myhostname=mail.test alias_maps= smtpd_peername_lookup=no >>/etc/postfix/main.cf`,
    onDisk: '/var/spool/postfix /var/mail',
    running: 'postfix dovecot',
    command: protect('postfix dovecot --ignore /home'),
    request: `printf 'Subject: %s\\r\\n\\r\\nHello\\r\\n' $N | ${curl} smtp://$HOST/client.test --mail-from ann@mail.test --mail-rcpt ann@mail.test -T -`,
    // curl can hang on the long answer to such a request.
    stored: `python3 -c 'import imaplib, sys
client = imaplib.IMAP4(sys.argv[1], timeout=15)
client.login("ann", "secret"); client.select()
for part in client.fetch("1:*", "BODY.PEEK[HEADER.FIELDS (SUBJECT)]")[1]:
    if type(part) is tuple: print(part[1].decode())' $HOST`,
    processes: /postfix\/sbin\/master|sbin\/dovecot/,
  },
  samba: {
    mode: 'mirror',
    packages: ['samba', 'smbclient'],
    given: `useradd -u 4002 bob; install -d -o bob '/srv/our files'
      printf '%s\\n' '[files]' 'path = /srv/our files' 'read only = no' >>/etc/samba/smb.conf`,
    onDisk: '/var/lib/samba',
    running: 'smbd nmbd',
    fill: `printf 'secret\\nsecret\\n' | smbpasswd -sa bob`,
    command: protect('smbd'),
    request: `echo $N >/run/upload; ${smbclient} "put /run/upload $N.txt"`,
    stored: `cd $(mktemp -dp /run); ${smbclient} 'prompt; mget *.txt' >&2; cat *.txt`,
    processes: /sbin\/smbd/,
  },
  mosquitto: {
    mode: 'mirror',
    packages: ['mosquitto', 'mosquitto-clients'],
    given: `printf '%s\\n' 'listener 1883' 'allow_anonymous true' >/etc/mosquitto/conf.d/site.conf`,
    onDisk: '/var/lib/mosquitto',
    running: 'mosquitto',
    command: protect('mosquitto'),
    request: 'mosquitto_pub -h $HOST -q 1 -r -t numbers/$N -m $N',
    stored: `mosquitto_sub -h $HOST -t 'numbers/#' --retained-only -W 2 || [ $? = 27 ]`,
    processes: /sbin\/mosquitto/,
  },
  podman: {
    ...shopClient,
    mode: 'mirror',
    isUnconfinable: true,
    packages: ['podman', 'busybox-static'],
    // The root of a server is an overlay, which cannot hold another one. Nor may the server raise its limits,
    // which crun does for a container that has a control group of its own.
    given: `printf '%s\\n' '[storage]' 'driver="vfs"' 'runroot="/run/containers/storage"' 'graphroot="/var/lib/containers/storage"' >/etc/containers/storage.conf
      mkdir -p /tmp/image/bin /srv/volume; cp /bin/busybox /tmp/image/bin; ln -s busybox /tmp/image/bin/sh
      ${shopProgram('/tmp/image/www', '/data/numbers')}
      ${sameImage('/tmp/image', 'localhost/shop')}
      ${unit('box', 'ExecStart=/usr/bin/podman run --rm --replace --name box --pull never --network host --cgroups disabled --ulimit nofile=1024 --ulimit nproc=4096 -v /srv/volume:/data localhost/shop /bin/sh -c "trap exit TERM; busybox httpd -f -p 8080 -h /www & wait"')}`,
    running: 'box',
    command: protect('box'),
    processes: /bin\/(podman run|conmon)/,
    frozen: /^busybox httpd/,
  },
  gateway: {
    mode: 'mirror',
    isUnconfinable: true,
    packages: ['conntrackd', 'busybox-static'],
    // The download lasts until the client asks for its checksum.
    remote: `ip addr add ${remote}/32 dev lo
      ${cgi(
        '/run/far',
        `printf "Content-Type: text/plain\\r\\n\\r\\n"
        if [ -n "$QUERY_STRING" ]; then touch end; cat sum; exit; fi
        until [ -e end ]; do head -c 20000 /dev/urandom; sleep 0.1; done | tee sent; sha256sum <sent >sum`,
      )}
      busybox httpd -p ${remote}:80 -h /run/far`,
    // With random ports, a server cannot continue a connection of which it has not been told.
    given: `echo 'table ip nat { chain out { type nat hook postrouting priority 100; ip daddr ${remote} snat to 10.51.1.1 fully-random; }; }' >/etc/nftables.conf
      ${unit('routes', 'Type=oneshot', 'RemainAfterExit=yes', 'ExecStart=sysctl net.ipv4.ip_forward=1', `ExecStart=ip route replace ${remote} via 10.51.0.4`)}`,
    running: 'routes nftables conntrackd',
    command: `${protect('conntrackd')},10.51.1.1`,
    request: `ip route replace ${remote} via $HOST; ${curl} http://${remote}/`,
    transfer: {
      begin: `${curl} -N -o /run/download http://${remote}/cgi-bin/run >/run/download.log 2>&1 &
        until [ -s /run/download ]; do sleep 0.1; done`,
      verify: `cat /run/download.log >&2; [ "$(${curl} -m 5 'http://${remote}/cgi-bin/run?sum')" = "$(sha256sum </run/download)" ]`,
    },
    processes: /sbin\/conntrackd/,
    frozenRisk: /conntrackd does not answer/,
  },
} satisfies Record<string, Row>;

export const moduleRows = {
  nginx_farm: {
    ...web,
    packages: ['nginx'],
    command: install('nginx_farm', `VIP=${vip}`),
    processes: /^nginx: /,
  },
  farm: {
    ...shop('/srv/farm'),
    mode: 'farm',
    command: install('farm', `VIP=${vip}`, 'SERVICES=shop'),
    request: fromAllAddresses('http://$HOST:8080/'),
  },
  console: {
    mode: 'farm',
    packages: [],
    given: '[ $(hostname) != s1 ] || holdfast console invite ann',
    command: install('console', `VIP=${vip}`),
    request: fromAllAddresses('https://$HOST:9443/'),
    processes: /programs\/console/,
    frozen: null,
  },
  light: {
    ...shop('/srv/light'),
    ...shopClient,
    mode: 'light',
    command: install('light', 'SERVICES=shop'),
  },
  mirror: {
    ...shop('/srv/data'),
    ...shopClient,
    mode: 'mirror',
    command: install('mirror', `VIP=${vip}`, 'SERVICES=shop'),
  },
  postgresql: {
    ...postgresql,
    command: install('postgresql', `VIP=${vip}`),
    fill: `${admit('/srv/postgresql/data/pg_hba.conf')}; ${postgresql.fill}`,
  },
  mariadb: { ...mariadb, command: install('mariadb', `VIP=${vip}`) },
  redis: { ...redis, command: install('redis', `VIP=${vip}`, 'PASSWORD=secret') },
  nginx_sqlite: {
    mode: 'mirror',
    packages: ['nginx'],
    command: install('nginx_sqlite', `VIP=${vip}`),
    request: `${curl} -d $N http://$HOST/notes`,
    stored: `${curl} http://$HOST/notes | cut -d ' ' -f 2`,
    processes: /^nginx: |notes\.py/,
  },
  float: {
    mode: 'float',
    packages: ['busybox-static'],
    // The module never starts its unit, so that is left to systemd.
    given: `${cgi('/opt/site', 'true')}
      ${unit('site', 'ExecStart=/bin/busybox httpd -f -p 8090 -h /opt/site', 'Restart=always', 'RestartSec=5')}
      systemctl enable --now site`,
    command: install('float', `VIP=${vip}`, 'UNIT=site'),
    request: fromAllAddresses('http://$HOST:8090/'),
    processes: /busybox httpd/,
    frozen: null,
  },
} satisfies Record<string, Row>;
