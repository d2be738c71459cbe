/** A service that has no preset and keeps its data in a state directory. */
import type { Host } from '../../../src/lab/host.ts';
import { sh } from './spoiled/world.ts';

/** Starts `shop` on port 8080 and Debian's nginx on port 80. Both answer with the name of the server. */
export async function startShopAndNginx(host: Host): Promise<void> {
  // The root directory of the server is an overlay, which cannot hold a mirror.
  await sh(
    host,
    `useradd -u 4000 shop
    mkdir /srv/shop /var/lib/shop; mount --bind /srv/shop /var/lib/shop
    printf '%s\\n' [Service] User=shop StateDirectory=shop \\
      'ExecStart=/usr/bin/python3 -m http.server -d /var/lib/shop 8080' \\
      [Install] WantedBy=multi-user.target >/etc/systemd/system/shop.service
    systemctl enable --now shop nginx
    until ss -Hltn sport = 8080 | grep -q .; do sleep 0.2; done
    echo ${host.name} | tee /var/lib/shop/index.html /var/www/html/index.html`,
  );
}

export const pageAt = (client: Host, place: string): Promise<string> =>
  sh(client, `curl -fsS --noproxy '*' -m 5 http://${place}/`);
