/** Two servers with Debian's own Docker, and a Compose project whose images the test makes. They run Holdfast from this checkout. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '../../src/lab/host.ts';
import { cgi, curl, type Row } from '../support/lab/contract/row.ts';
import { type Root, type System, SystemdHost } from '../support/lab/systemd-host.ts';
import { roots } from './roots.ts';

export type Suite = 'bookworm' | 'trixie';

export const withDocker = (suite: Suite): System =>
  class Server extends SystemdHost {
    static override boot(host: Host): Promise<SystemdHost> {
      return new Server(host).firstBoot();
    }

    protected override root(): Root {
      const lower = join(roots, `${suite}-docker`);
      assert.ok(existsSync(lower), 'run these tests with `npm run test:package`');
      // The root directory is an overlay, which can hold neither another one nor an image.
      const state = join(this.lab.dir, `${this.name}.lib`);
      if (!existsSync(state)) execFileSync('cp', ['-a', join(lower, 'var/lib'), state]);
      const backups = join(this.lab.dir, 'backups');
      mkdirSync(backups, { recursive: true });
      const mounts: Root['mounts'] = [
        [state, '/var/lib', 'rw'],
        [backups, '/mnt/backups', 'rw'],
      ];
      return { lower, mounts: [...mounts, ...super.root().mounts] };
    }
  };

const busybox = `cd $(mktemp -d); chmod 755 .; mkdir bin; cp /bin/busybox bin
  for name in sh httpd sleep cat; do ln -s busybox bin/$name; done`;

/** Makes the image `web`, whose page shows its version. */
export const webImage = (version: number): string =>
  `${busybox}; ${cgi('www', 'printf "Content-Type: text/plain\\r\\n\\r\\n"; cat /site/$QUERY_STRING')}
  echo version ${version} >www/index.html; tar c . | docker import - web`;

const databaseImage = `${busybox}; bin=$(echo /usr/lib/postgresql/*/bin)
  libraries=$(ldd $bin/postgres $bin/initdb $bin/../lib/dict_snowball.so | grep -o '/[^ :]* ' | sort -u)
  cp -rL --parents $bin/postgres $bin/initdb $bin/../lib/*.so $libraries /usr/share/postgresql .
  mkdir -m 700 etc data; chmod 755 etc; chown 70 data; echo postgres:x:70:70::/data:/bin/sh >etc/passwd
  printf '%s\\n' '#!/bin/sh' "[ -e /data/PG_VERSION ] || { $bin/initdb -N -A trust -D /data && echo 'host all all all trust' >>/data/pg_hba.conf; }" \\
    "exec $bin/postgres -D /data -h '*' -k ''" >start; chmod +x start
  tar c . | docker import -c 'USER postgres' -c 'CMD ["/start"]' - database`;

/** The web container has no restart policy, so Docker itself would not bring it back. */
const project = `mkdir -p /srv/shop/site; cd /srv/shop; echo hello >site/greeting; cat >docker-compose.yml <<END
services:
  database:
    image: database
    stop_signal: SIGINT
    restart: unless-stopped
    ports: ["5432:5432"]
    volumes: ["rows:/data"]
  web:
    image: web
    command: httpd -f -p 80 -h /www
    init: true
    ports: ["8000:80"]
    volumes: ["./site:/site", "/etc/localtime:/etc/localtime:ro"]
volumes:
  rows:
END`;

export const composeUp = 'cd /srv/shop; docker-compose up -d';

const psql = 'psql -h $HOST -U postgres -XAtqc';

export const shop = {
  mode: 'mirror',
  packages: [],
  given: `(${databaseImage}); (${webImage(1)}); ${project}\n${composeUp}`,
  fill: `HOST=127.0.0.1; ${psql} 'CREATE TABLE numbers (n integer)'`,
  command: 'protect docker --vip 10.50.1.1 --timing vm --volume-size 1G',
  request: `${psql} "INSERT INTO numbers VALUES ($N)"`,
  stored: `${psql} 'SELECT n FROM numbers'`,
  processes: /sbin\/dockerd/,
} satisfies Row;

export const pageAt = (place: string): string => `${curl} -m 5 http://${place}`;
