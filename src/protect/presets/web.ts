/** Presets for web servers and proxies. */
import type { Preset } from './preset.ts';

const ownPages =
  'In a farm, each server has its own pages and sessions. If the site stores uploads, add --dir to make it a mirror.';

export const apache: Preset = {
  name: 'apache',
  units: ['apache2'],
  mode: 'farm',
  directories: [],
  compare: ['/etc/apache2'],
  notes: [ownPages],
};

export const nginx: Preset = {
  name: 'nginx',
  units: ['nginx'],
  mode: 'farm',
  directories: [],
  compare: ['/etc/nginx'],
  ignore: ['/var/lib/nginx'],
  notes: [ownPages],
};

export const haproxy: Preset = {
  name: 'haproxy',
  units: ['haproxy'],
  mode: 'farm',
  directories: [],
  compare: ['/etc/haproxy'],
  notes: ['Each server has its own stick tables, unless haproxy.cfg has a peers section.'],
};
