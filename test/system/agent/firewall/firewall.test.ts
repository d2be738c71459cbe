/**
 * Tests which firewalls keep the packets of lost connections from the kernel. The rules are printed
 * by nftables and iptables themselves.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, it } from 'node:test';
import type { ClusterConfig } from '../../../../src/config/model.ts';
import {
  checkFirewall,
  missingRules,
  type Rulesets,
} from '../../../../src/agent/firewall/check.ts';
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
