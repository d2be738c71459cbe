/** The rows of the contract test, with an account for each application that can have one. */
import { type Row, unit } from '../contract/row.ts';
import { moduleRows, presetRows } from '../contract/rows.ts';
import { webRows } from '../contract/web-rows.ts';

export type Kind = 'preset' | 'module';

const account = 'useradd -u 4100 site';
const after = (row: Row, script: string): Row => ({
  ...row,
  given: `${row.given ?? ''}\n${account}; ${script}`,
});
const unprivileged = (row: Row, name: string, dir = ''): Row =>
  after(
    row,
    `chown -R site /opt/${name} ${dir}; sed -i '1a User=site' /etc/systemd/system/${name}.service
    systemctl daemon-reload; systemctl try-restart ${name}`,
  );

/** Debian starts nginx as root. Here, the account also has the configuration. */
export const variants: Readonly<Record<string, Row>> = {
  'nginx-unprivileged': {
    ...webRows['nginx-second'],
    given: `${account}; mkdir /etc/site /srv/site
      { echo 'daemon off; pid /srv/site/pid; error_log /srv/site/error.log; events {} http { access_log off;'
        for one in client_body proxy fastcgi uwsgi scgi; do echo "\${one}_temp_path /srv/site/tmp;"; done
        echo 'server { listen 7080; return 200; } }'; } >/etc/site/nginx.conf
      chown -R site /etc/site /srv/site
      ${unit('front', 'User=site', 'ExecStart=/usr/sbin/nginx -c /etc/site/nginx.conf')}`,
  },
};

const { transfer: _, ...gateway } = presetRows.gateway;

const rows: Readonly<Record<Kind, Readonly<Record<string, Row>>>> = {
  module: {
    ...moduleRows,
    farm: unprivileged(moduleRows.farm, 'shop', '/srv/farm'),
    float: unprivileged(moduleRows.float, 'site'),
    light: unprivileged(moduleRows.light, 'shop', '/srv/light'),
    mirror: unprivileged(moduleRows.mirror, 'shop', '/srv/data'),
  },
  preset: {
    ...presetRows,
    ...variants,
    gateway,
    podman: after(presetRows.podman, 'chown site /srv/volume'),
  },
};

export const rowOf = (kind: Kind, name: string): Row | undefined => rows[kind][name];

/** Presets whose application no lab can run. `seen` shows that their scripts have reached the data. */
export const scriptsOnly: Readonly<
  Record<string, { readonly given: string; readonly scripts: string; readonly seen: RegExp }>
> = {
  nfs: {
    given: `${account}; mkdir -p /srv/export/folder /var/lib/nfs/sm
      touch /srv/export/file /var/lib/nfs/sm/client; chown -R site /srv/export /var/lib/nfs/sm
      printf '/srv/export\\t*(rw,fsid=1)\\n' | tee /etc/exports >/var/lib/nfs/etab`,
    scripts: 'inspect has_times before_start ready',
    seen: /^data \/srv\/export$/m,
  },
};
