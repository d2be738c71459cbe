/** Recognises a cloud by the DMI data of the firmware, without asking any metadata service. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const fields = ['sys_vendor', 'product_name', 'bios_version', 'chassis_asset_tag'];
const vendors: Readonly<Record<string, RegExp>> = {
  AWS: /^Amazon EC2$|\.amazon$/m,
  // Only this asset tag tells Azure from Hyper-V.
  Azure: /^7783-7084-3265-9085-8269-3286-77$/m,
  'Google Cloud': /^Google Compute Engine$/m,
  'Oracle Cloud': /^OracleCloud\.com$/m,
  'Alibaba Cloud': /^Alibaba Cloud/m,
  Hetzner: /^Hetzner/m,
  DigitalOcean: /^DigitalOcean$/m,
  Linode: /^(Linode|Akamai)$/m,
  Scaleway: /^Scaleway$/m,
  Vultr: /^Vultr$/m,
  'an OpenStack cloud': /^OpenStack/m,
};

function read(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch {
    return '';
  }
}

/** Returns the cloud whose network card this is. A tunnel or a veth device belongs to none. */
export function cloudOf(
  { name, mac }: { readonly name: string; readonly mac: string },
  sys = '/sys/class',
): string | null {
  const card = join(sys, 'net', name);
  // In a network namespace, /sys may show another device of that name.
  if (read(join(card, 'address')) !== mac || !existsSync(join(card, 'device'))) return null;
  const dmi = fields.map((field) => read(join(sys, 'dmi/id', field))).join('\n');
  return Object.entries(vendors).find(([, pattern]) => pattern.test(dmi))?.[0] ?? null;
}
