import { parseClusterConfig } from '../../../src/config/index.ts';
import { type Case, one } from './case.ts';
import { config } from './fixtures.ts';

export const dnsCluster = config(
  parseClusterConfig(`<cluster><lans>
 <lan name="wan"><node name="db1" addr="10.1.0.1"/><node name="db2" addr="10.2.0.1"/>
  <node name="dr1" addr="10.3.0.1"/></lan>
 <lan name="net"><node name="db1" addr="10.0.0.1"/><node name="db2" addr="10.0.0.2"/></lan>
</lans></cluster>`),
);

/** The table below refers to the line numbers of this file. */
export const dnsXml = `<safe><service mode="mirror">
 <heart><heartbeat name="net"/></heart>
 <rfs><replicated dir="/srv/data"/></rfs>
 <dns zone="example.test" server="10.0.0.53" key="/etc/holdfast/dns.key">
  <record name="db.example.test">
   <address node="db1" addr="10.1.0.1"/>
   <address node="db2" addr="10.2.0.1"/>
  </record>
 </dns>
 <user/></service></safe>`;

const name = (text: string) => ['name="db.example.test"', `name="${text}"`] as const;
const both = '<address node="db1" addr="10.1.0.1"/><address node="db2" addr="10.2.0.1"/>';

export const dnsCases: readonly Case[] = [
  one('240:4', /zone="example test"/, ['zone="example.test"', 'zone="example test"']),
  one('240:5', /name="db\.\.example/, name('db..example.test')),
  one('240:5', /name="bücher"/, name('bücher')),
  one('240:5', /is not a name/, name(`${`${'x'.repeat(57)}.`.repeat(4)}example.test`)),
  one('241:5', /"db.example.org" is not in the zone "example.test"/, name('db.example.org')),
  one('241:5', /"db.myexample.test"/, name('db.myexample.test')),
  one('241:5', /"db" is not in/, name('db.')),
  one('242:7', /"dr1" is not a server of this mirror/, ['node="db2"', 'node="dr1"']),
  one('243:5', /no address for db2/, ['node="db2"', 'node="db1"']),
  one('243:5', /no address for dr1/, ['</rfs>', '<distant node="dr1" lan="wan"/></rfs>']),
  one('244:4', /packages would contain/, ['dns.key', 'pki/..//modules/db/conf/dns.key']),
  one('245:4', /it is a host name/, ['10.0.0.53', '10.0.0.53 ns1.example.test']),
  one('245:4', /it has a port/, ['10.0.0.53', '10.0.0.53:53']),
  one('245:4', /unspecified/, ['10.0.0.53', '0.0.0.0']),
  one('030:7', /prefix length/, ['10.2.0.1', '10.2.0.1/24']),
  one('068:9', /db.example.test/, [' </dns>', `<record name="DB">${both}</record></dns>`]),
  one('072:4', /ttl/, ['<dns ', '<dns ttl="2d" ']),
  one('061:4', /<dns>/, ['"mirror"', '"light"'], ['<heart><heartbeat name="net"/></heart>', '']),
];
