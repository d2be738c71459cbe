/** The presets of web servers test a configuration with the unit's rights, and change nothing. */
import { unit } from '../lab/contract/row.ts';
import { lines } from '../lab/contract/service-rows.ts';
import { onSecondary, type Subject } from './findings.ts';

const problem = /rejects its configuration/;

const changesNothing = `files() {
    find /run /var/lib /var/log /var/cache /srv -maxdepth 3 -regextype egrep \\
      -regex '/(run|var/[a-z]+|run/lock|srv)/(nginx|apache2|site).*' -printf '%p %u %m %C@\\n'
  }
  before=$(files); $PRESET/inspect; [ "$(files)" = "$before" ]`;

const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
  (kind) => `${kind}_temp_path /var/cache/site/${kind};`,
);
const siteFile = `${lines(
  'pid /run/site/pid; error_log /var/log/site/error.log; daemon off; events {}',
  'http { access_log off; server { listen 81; } include /etc/site.d/*;',
  ...temporary,
  '}',
)} >/etc/site.conf`;
const site = (...settings: string[]): string =>
  unit(
    'site',
    ...['Runtime', 'Cache', 'Logs', 'State'].map((kind) => `${kind}Directory=site`),
    'AmbientCapabilities=CAP_NET_BIND_SERVICE',
    'ExecStart=/usr/sbin/nginx -c /etc/site.conf',
    ...settings,
  );
const starts =
  'systemctl start site; until [ -s /run/site/pid ]; do systemctl is-active site; done';
const env = `${onSecondary} SERVICES=site`;

const nginx: Subject = {
  packages: ['nginx'],
  units: 'nginx.service',
  situations: {
    'a unit of root gets no folder, log or pid file': {
      given: `rm -rf /var/lib/nginx/* /var/log/nginx/*; ${changesNothing}`,
    },
    'the folder of a log is missing': {
      given: "echo 'server { access_log /srv/site/a.log; }' >/etc/nginx/conf.d/site.conf",
      problem,
    },
    'that folder is there': { given: `mkdir /srv/site; ${changesNothing}` },
    'a dynamic user has never run': {
      given: `mkdir /etc/site.d; ${siteFile}; ${site('DynamicUser=yes')}; ${changesNothing}`,
      env,
    },
    'it runs, and has private settings': {
      given: `${starts}; install -m 600 -o $(stat -Lc %u /var/lib/site) /dev/null /var/lib/site/own
        echo 'include /var/lib/site/own;' >/etc/site.d/a`,
      env,
    },
    'it has stopped': { given: 'systemctl stop site', env },
    'an ordinary user has never run': {
      given: `rm -r /var/*/site /var/*/private/site /etc/site.d/a; useradd -r site
        ${site('User=site')}; ${changesNothing}`,
      env,
    },
    'it keeps its temporary folders': { given: `${starts}; ${changesNothing}`, env },
    'it cannot read a file': {
      given: 'install -m 640 -g mail /dev/null /etc/site.d/a',
      env,
      problem,
    },
    'a group of the unit can': { given: site('User=site', 'SupplementaryGroups=mail'), env },
    'so can a capability': {
      given: site('User=site', 'AmbientCapabilities=CAP_DAC_READ_SEARCH'),
      env,
    },
  },
};

const apache: Subject = {
  packages: ['apache2'],
  units: 'apache2.service',
  situations: {
    'it has never run': { given: `rm -rf /run/apache2 /run/lock/apache2; ${changesNothing}` },
    'the test opens a log': {
      given: `echo ': >>/var/log/apache2/audit.log' >>/etc/apache2/envvars; ${changesNothing}`,
    },
    'a line is mistyped': { given: 'echo Bogus >>/etc/apache2/apache2.conf', problem },
  },
};

const haproxy: Subject = {
  packages: ['haproxy'],
  units: 'haproxy.service',
  situations: {
    'as root': { given: `${lines('listen web', 'bind :81')} >>/etc/haproxy/haproxy.cfg` },
    'the user of a unit cannot read its file': {
      given: `install -m 600 /etc/haproxy/haproxy.cfg /etc/site.cfg
        ${unit('site', 'User=haproxy', 'ExecStart=/usr/sbin/haproxy -f /etc/site.cfg')}`,
      env,
      problem,
      prints: /site\.cfg: none$/m,
    },
    'it can': { given: 'chown haproxy /etc/site.cfg', env },
  },
};

export const webSubjects = { nginx, apache, haproxy };
