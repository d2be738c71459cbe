/** A second instance of each web server. The default configuration is broken, and must not matter. */
import { fromAllAddresses, type Row, unit, vip } from './row.ts';

const second = (running: string) =>
  ({
    mode: 'farm',
    running,
    command: `protect ${running} --farm --vip ${vip}`,
    request: fromAllAddresses('http://$HOST:7080/'),
  }) satisfies Partial<Row>;

export const webRows = {
  'nginx-second': {
    ...second('front'),
    packages: ['nginx'],
    given: `echo bogus >>/etc/nginx/nginx.conf
      echo 'daemon off; pid /run/front.pid; events {} http { server { listen 7080; return 200; } }' >/etc/front.conf
      ${unit('front', 'ExecStart=/usr/sbin/nginx -c /etc/front.conf')}`,
    processes: /^nginx: /,
  },
  'apache-second': {
    ...second('apache2@b'),
    packages: ['apache2'],
    given: `cp -a /etc/apache2 /etc/apache2-b; mkdir /var/log/apache2-b
      echo 'Listen 7080' >/etc/apache2-b/ports.conf; echo Bogus >>/etc/apache2/apache2.conf`,
    processes: /sbin\/apache2/,
  },
  'haproxy-second': {
    ...second('edge'),
    packages: ['haproxy'],
    given: `echo bogus >>/etc/haproxy/haproxy.cfg
      printf '%s\\n' 'frontend edge' 'mode http' 'bind :7080' 'http-request return status 200' >/etc/edge.cfg
      ${unit('edge', 'Environment=CONFIG=/etc/edge.cfg', 'ExecStart=/usr/sbin/haproxy -W -f $CONFIG')}`,
    processes: /sbin\/haproxy/,
  },
} satisfies Record<string, Row>;
