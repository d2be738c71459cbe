/** Presets for web servers and proxies. */
import { type Preset, soundConfiguration } from './preset.ts';

const ownPages =
  'In a farm, each server has its own pages and sessions. If the site stores uploads, add --dir to make it a mirror.';

export const apache: Preset = {
  name: 'apache',
  units: ['apache2'],
  mode: 'farm',
  directories: [],
  compare: ['/etc/apache2'],
  prerequisites: [soundConfiguration('apache2ctl -t')],
  notes: [ownPages],
};

export const nginx: Preset = {
  name: 'nginx',
  units: ['nginx'],
  mode: 'farm',
  directories: [],
  compare: ['/etc/nginx'],
  ignore: ['/var/lib/nginx'],
  // The test also binds the addresses and opens the logs, which a secondary may be unable to do.
  prerequisites: [
    soundConfiguration(
      'nginx -t',
      `! nginx -t 2>&1 | grep -F '[emerg]' | grep -qvF -e 'bind()' -e 'Read-only'`,
    ),
  ],
  notes: [ownPages],
};

export const haproxy: Preset = {
  name: 'haproxy',
  units: ['haproxy'],
  mode: 'farm',
  directories: [],
  compare: ['/etc/haproxy'],
  prerequisites: [
    soundConfiguration(
      'haproxy -c -f /etc/haproxy/haproxy.cfg',
      `[ ! -e /etc/default/haproxy ] || . /etc/default/haproxy; haproxy -c -f "\${CONFIG:-/etc/haproxy/haproxy.cfg}" $EXTRAOPTS`,
    ),
  ],
  notes: ['Each server has its own stick tables, unless haproxy.cfg has a peers section.'],
};
