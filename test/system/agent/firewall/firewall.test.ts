/**
 * Tests which firewalls keep the packets of lost connections from the kernel. The rules are printed
 * by nftables and iptables themselves.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { inspectFirewall } from '../../../../src/agent/inspection/network.ts';
import type { ClusterConfig, ModuleConfig } from '../../../../src/config/model.ts';
import {
  checkFirewall,
  missingRules,
  type Rulesets,
} from '../../../../src/agent/network/firewall-check.ts';
import { temporaryPaths } from '../../../support/module/helpers.ts';
import { lacks } from '../../../support/privileges.ts';

const skip = lacks('namespaces');
const web = [{ addr: '10.0.0.100', ports: [[80, 80]] }] as const;
const only = 'tcp flags & (syn | ack) == ack accept';

/** Returns the rulesets of a network namespace after a script has run in it. */
function rulesetsOf(script: string, isLoose = true): Rulesets {
  const show = (command: string) =>
    execFileSync('unshare', ['-n', 'sh', '-ec', `${script}\n${command}`], {
      stdio: ['ignore', 'pipe', 'pipe'],
    }).toString();
  return {
    nft: show('nft -j -t list ruleset'),
    iptables: show('iptables-save'),
    ip6tables: show('ip6tables-save'),
    isLoose,
  };
}

/** Returns an nftables chain with the rules that most firewalls begin with. */
function chain(rules: string, policy = 'accept', others = ''): string {
  return `nft -f - <<'END'
table inet fw {
  ${others}
  chain input { type filter hook input priority 0; policy ${policy};
    iif lo accept
    ct state established,related accept
    ${rules}
  }
}
END`;
}

describe('firewalls that drop packets of lost connections', { skip }, () => {
  for (const [name, rules] of [
    ['new must be SYN', 'tcp flags & (fin|syn|rst|ack) != syn ct state new drop'],
    ['no SYN and new', 'ct state new tcp flags & syn == 0 counter drop'],
    ['new must be SYN, as a short form', 'ct state new tcp flags != syn reject'],
  ] as const) {
    it(`nftables: ${name}`, () => {
      const rulesets = rulesetsOf(chain(`${rules}\ntcp dport 80 accept`));
      assert.deepEqual(missingRules(web, rulesets), [
        `nft 'insert rule inet fw input ip daddr 10.0.0.100 tcp dport 80 ${only}'`,
      ]);
    });
  }

  it('nftables: only a SYN may pass, by the policy or in a chain of its own', () => {
    const syn = 'tcp dport 80 tcp flags & (syn|ack) == syn accept';
    const own = 'chain bad { ct state new tcp flags & syn == 0 drop; }';
    assert.equal(missingRules(web, rulesetsOf(chain(syn, 'drop'))).length, 1);
    assert.equal(missingRules(web, rulesetsOf(chain('jump bad', 'accept', own))).length, 1);
  });

  it('nftables: invalid packets, where connection tracking takes up no connection', () => {
    for (const rule of [
      'ct state invalid drop',
      'ct state vmap { invalid : drop, new : accept }',
    ]) {
      assert.equal(missingRules(web, rulesetsOf(chain(rule), false)).length, 1, rule);
      assert.equal(missingRules(web, rulesetsOf(chain(rule))).length, 0, rule);
    }
  });

  it('nftables: no alarm where the packets get in, or where that cannot be told', () => {
    for (const rules of [
      'ct state invalid drop\ntcp dport { 22, 80 } accept',
      'ct state invalid drop\ntcp dport 80-90 ct state new accept',
      'tcp dport 80 accept\nct state new tcp flags & syn == 0 drop',
      'iifname "lan*" accept',
      'ip saddr 192.0.2.0/24 drop\ntcp dport 80 accept',
      'tcp flags syn limit rate over 10/second drop\ntcp dport 80 accept',
    ]) {
      assert.deepEqual(missingRules(web, rulesetsOf(chain(rules, 'drop'))), [], rules);
    }
  });

  for (const tool of ['iptables', 'ip6tables'] as const) {
    it(`${tool}: new must be SYN`, () => {
      const addr = tool === 'iptables' ? '10.0.0.100' : '2001:db8::64';
      const services = [{ addr, ports: [[80, 89]] }] as const;
      const first = `${tool} -A INPUT -m state --state ESTABLISHED,RELATED -j ACCEPT`;
      const bad = `${tool} -A INPUT -p tcp ! --syn -m conntrack --ctstate NEW -m comment --comment "no -j" -j DROP`;
      const [rule = '', ...others] = missingRules(services, rulesetsOf(`${first}\n${bad}`));
      assert.deepEqual(others, []);
      assert.match(rule, new RegExp(`^${tool} -I INPUT -d ${addr} -p tcp --dport 80:89 `));
      assert.deepEqual(missingRules(services, rulesetsOf(`${first}\n${bad}\n${rule}`)), []);
      assert.deepEqual(missingRules(services, rulesetsOf(first)), []);
    });
  }

  it('the rule that is named is the cure', () => {
    const script = chain('ct state new tcp flags & syn == 0 drop', 'drop');
    for (const ports of [[[80, 80]], [[80, 89]], []] as const) {
      for (const addr of ['10.0.0.100', '2001:db8::64']) {
        const services = [{ addr, ports }];
        const [rule = ''] = missingRules(services, rulesetsOf(script));
        assert.deepEqual(missingRules(services, rulesetsOf(`${script}\n${rule}`)), [], rule);
      }
    }
  });
});

/** Returns the alert that is set for a module, and whether the firewall rules were read for it. */
async function alertOf(module: object, arbiter: ClusterConfig['arbiter'] = null) {
  const set: unknown[][] = [];
  let isRead = false;
  const read = async (): Promise<Rulesets> => {
    isRead = true;
    return { nft: '', iptables: '', ip6tables: '', isLoose: true };
  };
  const modules = [['web', module]] as unknown as Parameters<typeof checkFirewall>[0];
  await checkFirewall(
    modules,
    { arbiter } as ClusterConfig,
    { set: (...args) => void set.push(args) },
    read,
  );
  assert.deepEqual(set, [['module.web.firewall', false, 'warning', '']]);
  return isRead;
}

it('a module that is stopped has no alert, and no firewall is read for it', async () => {
  const config = { service: { mode: 'farm' }, vip: null };
  assert.equal(await alertOf({ config, stopped: true }), false);
});

it('the firewall of a mirror counts where the mirror has its address from us', async () => {
  const virtualInterface = { addrs: [{ addr: '10.0.0.100' }] };
  const vip = { groups: [], interfaces: [{ virtualInterface }] };
  const mirror = { config: { service: { mode: 'mirror' }, vip }, stopped: false };
  assert.equal(
    await alertOf(mirror, { type: 'static', node: 0 } as ClusterConfig['arbiter']),
    true,
  );
  assert.equal(await alertOf(mirror), false);
});

describe('a port counts as closed if a real client cannot connect', { skip }, () => {
  const client = `import socket, subprocess, sys
server = socket.create_server(('', 80), family=socket.AF_INET6, dualstack_ipv6=True)
subprocess.run(['unshare', '-n', 'bash', '-ec', """
ip link add out type veth peer name in netns $PPID
end() { echo "addr add 10.0.0.$2/24 dev $1\\naddr add fd00::$2/64 dev $1 nodad\\nlink set $1 up"; }
end in 100 | nsenter -t $PPID -n ip -batch -
end out 1 | ip -batch -
if (: </dev/tcp/$0/80); then echo open; else echo closed; fi""", sys.argv[1]], check=True)`;
  const nft = (rule: string, others = '') =>
    chain(
      `${rule}\nmeta l4proto tcp reject with tcp reset`,
      'accept',
      `chain empty { }\n${others}`,
    );
  const iptables = (rule: string) =>
    `iptables -N empty; iptables -A INPUT ${rule}; iptables -A INPUT -p tcp -j REJECT --reject-with tcp-reset`;
  const check = (name: string, script: string, addr = '10.0.0.100'): void =>
    void it(name, () => {
      const words = ['-n', 'sh', '-ec', `${script}\npython3 -c "$0" ${addr}`, client];
      const seen = execFileSync('unshare', words, { stdio: 'pipe' }).toString().trim();
      const missing = missingRules([{ addr, ports: [[80, 80]] }], rulesetsOf(script), true);
      assert.equal(missing.length === 0 ? 'open' : 'closed', seen);
    });

  for (const rule of [
    'ct status dnat accept',
    'ip protocol icmp accept',
    'ip protocol { tcp, udp } accept',
    'ip daddr 224.0.0.0/4 accept',
    'ip daddr { 10.0.0.0/24, 192.0.2.1 } accept',
    'ip saddr 127.0.0.0/8 accept',
    'meta pkttype { broadcast, multicast } accept',
    'meta pkttype host accept',
    'meta protocol ip6 accept',
    'udp dport != 53 accept',
    'tcp dport > 80 accept',
    'tcp dport < 1024 accept',
    'tcp dport vmap { 22 : accept }',
    'tcp dport vmap { 22 : drop, 80 : accept }',
    'iifname vmap { lo : accept }',
    'goto empty',
  ])
    check(rule, nft(rule));
  for (const rule of ['ip6 nexthdr icmpv6 accept', 'ip6 daddr fd00::/64 accept'])
    check(rule, nft(rule), 'fd00::100');
  for (const rule of [
    '-d 224.0.0.0/4 -j ACCEPT',
    '-d 10.0.0.0/8 -j ACCEPT',
    '-s 127.0.0.1 -j ACCEPT',
    '-g empty',
  ])
    check(rule, iptables(rule));
  for (const port of [80, 81]) {
    const nat = `chain pre { type nat hook prerouting priority -100; tcp dport ${port} dnat ip to 10.9.9.9; }`;
    const target = 'ip link set lo up; ip addr add 10.9.9.9 dev lo';
    check(`port ${port} is translated`, `${target}\n${nft('ct status dnat accept', nat)}`);
  }
});

it('rules that cannot be read are a risk, but a missing program is none', async (t) => {
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env['PATH'] = run;
  const vip = { groups: [], interfaces: [{ virtualInterface: { addrs: web } }] };
  const config = { service: { mode: 'mirror' }, vip, ready: { port: 80 } };
  const inspect = () => inspectFirewall(config as unknown as ModuleConfig, 'standby');
  assert.deepEqual((await inspect()).findings, []);
  writeFileSync(`${run}/nft`, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  const { findings, traits } = await inspect();
  assert.deepEqual([findings[0]?.reason.code, traits], ['HF-RISK-059', []]);
});
