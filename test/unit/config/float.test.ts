import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';

const xml = readFileSync('test/fixtures/modules/lab_float/conf/userconfig.xml', 'utf8');
const nodes = '<node name="s1" addr="10.50.0.1"/><node name="s2" addr="10.50.0.2"/>';

function read(from: string | RegExp, to: string) {
  const cluster = parseClusterConfig(
    `<cluster><lans><lan name="a">${nodes}</lan></lans></cluster>`,
  ).config;
  assert.ok(cluster);
  const { config, errors, warnings } = parseModuleConfig(xml.replace(from, to), {
    name: 'ip',
    cluster,
  });
  return { float: config?.float, codes: [...errors, ...warnings].map(({ code }) => code) };
}

test('<float> needs no arbiter or scripts, and its commands keep their blanks', () => {
  const { float, codes } = read('test ! -e', "grep 'a  b'");
  assert.deepEqual([codes, float?.priorities, float?.preempt], [[], { 0: 110, 1: 100 }, false]);
  assert.equal(float?.tracks[0]?.target, "grep 'a  b' /run/broken");
});

test('a link-local address may float once on each named device', () => {
  const on = (name: string) =>
    `<interface name="${name}"><real_interface><virtual_addr addr="fe80::1"/></real_interface></interface>`;
  assert.deepEqual(read('<interface>', `${on('eth0')}${on('eth1')}$&`).codes, []);
  const twice = on('eth0').replace(/<virtual_addr.*?>/, '$&$&');
  assert.deepEqual(read('<interface>', `${twice}$&`).codes, ['HF-CONFIG-080']);
});

test('each mistake in <float> gets one message', () => {
  for (const [from, to, code] of [
    [/<vip>[^]*<\/vip>/, '', 'HF-FLOATING-001'],
    ['<virtual_addr', '$& where="alias"', 'HF-FLOATING-001'],
    ['<track', '$& unit="nginx"', 'HF-FLOATING-002'],
    [/exec="[^"]*"/, '', 'HF-FLOATING-002'],
    ['"110"/>', '"0"/><host name="s2" priority="0"/>', 'HF-FLOATING-003'],
    ['<track', '$& weight="2"', 'HF-FLOATING-004'],
    ['10.51.1.1', 'FE80::1', 'HF-FLOATING-005'],
    ['"s1"', '"s9"', 'HF-CONFIG-090'],
    [/<track.*/, '$&$&', 'HF-CONFIG-068'],
    ['"notify"', '"../notify"', 'HF-CONFIG-070'],
  ] as const) {
    assert.deepEqual(read(from, to).codes, [code], to);
  }
  assert.ok(read('"farm"', '"light"').codes.includes('HF-CONFIG-061'));
});
