/** Tests files that administrators bring along from SafeKit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unresolvedNames } from '../../../src/cli/names.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { config, places } from '../../support/config/fixtures.ts';

const cluster = config(
  parseClusterConfig(
    `<cluster><lans><lan name="default">
       <node name="db1" addr="10.0.0.1"/><node name="db2" addr="10.0.0.2"/>
     </lan></lans><arbiter type="witness" name="w" addr="10.0.0.9"/></cluster>`,
  ),
);

const mirror = (inside: string) => `<!DOCTYPE safe>
<safe>
<macro name="SERVICES" value="ledger"/>
<service mode="mirror" boot="on">
  <heart><heartbeat name="default"></heartbeat></heart>
  <user><var name="SERVICES" value="%SERVICES%"/></user>
${inside}
</service>
</safe>`;
const parse = (xml: string) => parseModuleConfig(xml, { name: 'ledger', cluster });

test('a mirror without <rfs>, with processes of a class of their own', () => {
  const inside = `  <errd polltimer="10">
    <proc name="ledgerd" action="restart" class="prim"/>
    <proc name="report" action="mend_report" class="reports"/>
  </errd>`;
  const { errd, rfs } = config(parse(mirror(inside)));
  assert.equal(errd?.procs.length, 2);
  assert.equal(rfs, null);
});

test('a field that was left empty is named by its macro', () => {
  const xml = mirror(
    '  <vip><interface_list><interface><real_interface>\n<virtual_addr addr="%VIRTUAL_IP%"/>',
  )
    .replace('<service', '<macro name="VIRTUAL_IP" value=""/>\n<service')
    .replace('</service>', '</real_interface></interface></interface_list></vip></service>');
  const [error] = parse(xml).errors;
  assert.match(
    error?.line() ?? '',
    /addr="" of <virtual_addr>, from macro VIRTUAL_IP on line 4: expected an IPv4 address/,
  );
});

test('a <check> within <check> counts like its content, and its mistakes have their lines', () => {
  const check = (ident: string) => `  <check>
    <ping ident="gateway"><to addr="10.0.0.254"/></ping>
    <check><check>
      <splitbrain ident="${ident}" exec="ping" arg="10.0.0.253"/>
    </check></check>
  </check>`;
  const { checks } = config(parse(mirror(check('witness'))));
  assert.deepEqual(
    checks.map(({ kind, ident }) => `${kind} ${ident}`),
    ['ping gateway', 'splitbrain witness'],
  );
  assert.deepEqual(places(parse(mirror(check('?'))).errors), ['016:10']);
});

test('a second <check> continues the first', () => {
  const check = (ident: string) =>
    `<check><ping ident="${ident}"><to addr="10.0.0.254"/></ping></check>\n`;
  const { checks } = config(parse(mirror(check('one') + check('two'))));
  assert.deepEqual(
    checks.map(({ ident }) => ident),
    ['one', 'two'],
  );
  assert.deepEqual(places(parse(mirror(check('one') + check('?'))).errors), ['016:8']);
});

test('what is asked by a check may have a host name, an address of a service may not', async () => {
  const named = `  <check>
    <tcp ident="web"><to addr="localhost" port="80"/></tcp>
    <ping ident="peer" when="prim"><to addr="DB2.example.com"/></ping>
    <module name="front"><to addr="front-1" port="9010"/></module>
    <splitbrain ident="witness" exec="ping" arg="gate.example.com 10.0.0.253"/>
  </check>`;
  const { checks } = config(parse(mirror(named)));
  const addrs = checks.map((one) => ('addr' in one ? one.addr : ''));
  assert.deepEqual(addrs, ['localhost', 'db2.example.com', 'front-1', '']);

  const look = async (name: string) =>
    name === 'front-1' ? Promise.reject(new Error('not found')) : ['10.0.0.8'];
  const { warnings } = await unresolvedNames({ checks }, 'userconfig.xml', look);
  assert.deepEqual(places(warnings), ['144:10']);

  const wrong = `<vip><interface_list><interface><real_interface>
    <virtual_addr addr="ledger.example.com"/>
  </real_interface></interface></interface_list></vip>
  <check><tcp ident="web"><to addr="10.0.0.300" port="80"/></tcp></check>`;
  const { errors } = parse(mirror(wrong));
  assert.deepEqual(places(errors), ['030:8', '030:10']);
  assert.match(errors[0]?.message ?? '', /is not an IP address: it is a host name$/);
  assert.match(errors[0]?.hint ?? '', /getent hosts/);
});

test('a directory of Windows is named as such', () => {
  const { errors } = parse(mirror(String.raw`<rfs><replicated dir="e:\ledger"/></rfs>`));
  assert.deepEqual(places(errors), ['113:7']);
  assert.match(errors[0]?.message ?? '', /it is a Windows path$/);
});

test('a farm whose only check is <tcp> is told what asks its application here', () => {
  const check = '<check><tcp ident="web"><to addr="%VIP%" port="8080"/></tcp></check>';
  const farm = (inside: string) => `<safe><macro name="VIP" value="10.0.0.100"/>
<service mode="farm"><farm>${inside}</farm><user/>
${check}
</service></safe>`;
  const { warnings } = parse(farm(''));
  assert.deepEqual(places(warnings), ['145:3']);
  assert.match(warnings[0]?.hint ?? '', /<ready kind="tcp" addr="10\.0\.0\.100" port="8080"\/>/);
  assert.deepEqual(places(parse(farm('<ready port="8080"/>')).warnings), []);
});
