import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  renamedCluster,
  renamedModule,
  withAddress,
  withoutNode,
} from '../../../src/config/renamed.ts';

const cluster = `<cluster><lans>
  <!-- <node name="a" addr="10.9.9.9"/> -->
  <lan name="a">
    <node name="a" addr="10.0.0.1"/>
    <node addr="10.0.0.2" name='a2'></node>
  </lan>
  <lan name="back">
    <node name="a2" addr="10.1.0.2"/>
  </lan>
</lans><arbiter type="static" node="a"/></cluster>`;

test('a server is renamed in cluster.xml, but not a network, a comment or a longer name', () => {
  const wanted = cluster
    .replace('<node name="a" addr="10.0.0.1"', '<node name="b" addr="10.0.0.1"')
    .replace('node="a"', 'node="b"');
  assert.equal(renamedCluster(cluster, 'a', 'b'), wanted);
});

test('a server is renamed wherever a userconfig.xml names it, also through macros', () => {
  const xml = (name: string): string => `<safe>
    <macro name="FIRST" value="${name}"/><macro name="BOTH" value="%FIRST%,a2"/><macro name="USER" value="a"/>
    <service defaultprim="${name}"><heart servers="%BOTH%"><heartbeat name="a"/></heart>
    <rfs><distant node='${name}' lan="a"/></rfs><host name="${name}"/><address node="${name}"/>
    <var name="a" value="%USER%"/></service></safe>`;
  assert.equal(renamedModule(xml('a'), 'a', 'b'), xml('b'));
});

test('a server is removed together with a network that has no other one', () => {
  const left = withoutNode(cluster, 'a2');
  assert.doesNotMatch(left, /a2|back/);
  assert.match(left, /<!-- <node name="a".*<node name="a" addr="10.0.0.1"\/>\n {2}<\/lan>/s);
});

test('a network that is left with one of several servers is removed, too', () => {
  const lan = (name: string, ...nodes: string[]): string =>
    `<lan name="${name}">${nodes.map((node) => `<node name="${node}"/>`).join('')}</lan>`;
  const three = lan('front', 'a', 'b', 'c') + lan('back', 'a', 'b');
  assert.equal(withoutNode(three, 'b'), lan('front', 'a', 'c'));
  const two = withoutNode(three, 'c');
  assert.equal(two, lan('front', 'a', 'b') + lan('back', 'a', 'b'));
  assert.equal(withoutNode(two, 'b'), lan('front', 'a') + lan('back', 'a'));
});

test('an address is changed on one network only', () => {
  assert.equal(
    withAddress(cluster, 'a2', 'back', 'fd00::2'),
    cluster.replace('10.1.0.2', 'fd00::2'),
  );
});
