import { type Case, one } from './case.ts';

const first = '<node name="web1" addr="10.0.0.1"/>';
const second = '<node name="web2" addr="10.0.0.2"/>';
const third = '      <node name="web3" addr="10.0.0.3"/>\n';
const lanLine = '<lan name="private">';
const manyNodes = Array.from(
  { length: 62 },
  (_, i) => `<node name="n${i}" addr="10.0.1.${i + 1}"/>`,
).join('');
const manyLans = Array.from(
  { length: 7 },
  (_, i) =>
    `<lan name="l${i}"><node name="web1" addr="10.${i + 1}.0.1"/><node name="web2" addr="10.${i + 1}.0.2"/><node name="web3" addr="10.${i + 1}.0.3"/></lan>`,
).join('\n');

/** Inserts an `<arbiter>` on line 17. */
const arbiter = (attributes: string): readonly [string, string] => [
  '  </lans>\n',
  `  </lans>\n<arbiter ${attributes}/>`,
];
const etcd = (attributes: string) => arbiter(`type="etcd" endpoints=${attributes}`);
/** Inserts a `<console>` on line 17. */
const console = (attributes: string): readonly [string, string] => [
  '  </lans>\n',
  `  </lans>\n<console ${attributes}/>`,
];
/** Inserts `<alerts>` on line 17, with one child on each of the following lines. */
const alerts = (...children: readonly string[]): readonly [string, string] => [
  '  </lans>\n',
  `  </lans>\n<alerts>\n${children.join('\n')}</alerts>`,
];
const timing = (attributes: string): readonly [string, string] => [
  '  </lans>\n',
  `  </lans>\n<alerts ${attributes}/>`,
];
const mail = (attributes: string) => alerts(`<mail host="mx" from="a@b.example" ${attributes}/>`);
const snmp = (attributes: string) => alerts(`<snmp host="noc" ${attributes}/>`);

/** Errors in clusterXml of the fixtures. */
export const clusterCases: readonly Case[] = [
  // Errors of form.
  one('005:16', /Opening and ending tag mismatch/, ['</lans>\n', '']),
  one('005:7', /Attribute addr redefined/, [
    first,
    '<node name="web1" addr="10.0.0.1" addr="10.0.0.9"/>',
  ]),
  one('006:3', /document type/, [
    '<cluster>',
    '<!DOCTYPE cluster SYSTEM "file:///etc/passwd"><cluster>',
  ]),
  one('006:3', /document type/, ['<cluster>', '<!DOCTYPE c [<!ENTITY a "b">]>\n<cluster>']),
  one('007:7', /than 32 levels deep/, [first, `${'<node>'.repeat(40)}${'</node>'.repeat(40)}`]),
  one('008:7', /more than 5000/, [first, '<node/>'.repeat(5001)]),
  one(
    '009:3',
    /root element is <clusters> instead of <cluster>/,
    ['<cluster>', '<clusters>'],
    ['</cluster>', '</clusters>'],
  ),
  one('026:3', /namespaces are not supported/, ['<cluster>', '<cluster xmlns="urn:x">']),
  one('026:7', /<x:node>/, [first, '<x:node xmlns:x="urn:x"/>']),
  one('010:7', /unknown element <nod> in <lan>; did you mean "node"\?/, [first, '<nod/>']),
  one('010:7 010:8', /<host>[^]*<nood>/, [first, '<host/>'], [second, '<nood/>']),
  one('011:17', /is not allowed here in <cluster>: only one is allowed, and line 4 has one/, [
    '  </lans>\n',
    '  </lans>\n<lans/>',
  ]),
  one('012:4', /unknown attribute "puls" of <lans>; did you mean "pulse"\?/, ['pulse', 'puls']),
  one('012:5', /unknown attribute "slost" of <lans>/, ['slost_count', 'slost']),
  one('012:7', /"adress" of <node>; did you mean "addr"\?/, [
    'addr="10.0.0.1"',
    'adress="10.0.0.1"',
  ]),
  one('052:8', /the id 1 of node "web2" conflicts with the id 1 of node "web1"/, [
    `${first}\n      ${second}`,
    `${first.replace('/>', ' id="1"/>')}\n      ${second.replace('/>', ' id="1"/>')}`,
  ]),
  one('013:8', /<node> needs the attribute "addr"/, [' addr="10.0.0.2"', '']),
  one('013:11', /<lan> needs the attribute "name"/, [lanLine, '<lan>']),
  one('014:11', /<lan> needs <node>/, [lanLine, '<lan name="x"></lan>\n<lan name="private">']),
  one('015:6', /command="yes" of <lan>: the value is not one of on or off/, [
    'command="on"',
    'command="yes"',
  ]),
  one('016:4', /port="0" of <lans>: expected a whole number from 1 to 65535/, [
    'port="4800"',
    'port="0"',
  ]),
  one('016:4', /port="65536"/, ['port="4800"', 'port="65536"']),
  one('016:5', /slost_count="many" of <lans>: expected a whole number/, ['"4"', '"many"']),
  one('016:4', /pulse="50 ms" of <lans>: expected a whole number with the unit/, [
    '"50ms"',
    '"50 ms"',
  ]),
  one('016:6', /name="of fice" of <lan>: expected a name/, ['name="office"', 'name="of fice"']),
  one('017:4', /of <lans>: the unit us is smaller than ms, the unit of this attribute/, [
    '"50ms"',
    '"50000us"',
  ]),
  one(
    '018:5',
    /longer than 365 days/,
    ['slost_count="4"', 'agent_deadline="366d"'],
    ['pulse="50ms"', 'pulse="50ms" slost_count="4"'],
  ),
  one('019:7', /text is not allowed in <node>/, [
    first,
    '<node name="web1" addr="10.0.0.1">x</node>',
  ]),
  // Errors of meaning.
  one('030:7', /addr="www.example.org" of <node> is not an IP address/, [
    '10.0.0.1',
    'www.example.org',
  ]),
  one('030:8', /addr="10.0.0.256"/, ['10.0.0.2', '10.0.0.256']),
  one('030:12', /addr="fe80::1%eth0"/, ['"fd00::1"', '"fe80::1%eth0"']),
  one('031:12', /link-local/, ['"fd00::1"', '"fe80::1"']),
  one('031:7', /multicast/, ['10.0.0.1', '224.0.0.1']),
  one('031:7', /unspecified/, ['10.0.0.1', '0.0.0.0']),
  one('032:9', /node "web2" appears twice in lan "office", first on line 8/, [
    third,
    '<node name="web2" addr="10.0.0.9"/>\n<node name="web3" addr="10.0.0.3"/>\n',
  ]),
  one('033:11', /lan "office" is defined twice, first on line 6/, [
    'name="private"',
    'name="office"',
  ]),
  one('034:8', /address 10.0.0.1 already belongs to node "web1" on line 7/, [
    '10.0.0.2',
    '10.0.0.1',
  ]),
  one('034:13', /fd00::1 already belongs to node "web1"/, ['"fd00::2"', '"fd00:0::1"']),
  one(
    '035:4',
    /no lan contains all nodes: the largest one lacks web3/,
    [third, ''],
    ['      <node name="web1" addr="fd00::1"/>\n', ''],
    [' command="on"', ''],
  ),
  one('036:11', /lan "private" contains only node "web1"/, [
    '      <node name="web2" addr="fd00::2"/>\n      <node name="web3" addr="[FD00::3]"/>\n',
    '',
  ]),
  one('038:11', /lan "private" and lan "office" both have command="on"/, [
    lanLine,
    '<lan name="private" command="on">',
  ]),
  one('039:6', /lan "office" has command="on" but does not contain web3/, [third, '']),
  one('040:10', /more than 64 nodes/, ['    </lan>\n', `${manyNodes}</lan>\n`]),
  one('041:22', /more than 8 lans/, ['  </lans>', `${manyLans}\n  </lans>`]),
  one('042:4', /pulse="9ms" is not between/, ['"50ms"', '"9ms"']),
  one('042:4', /pulse="11s" is not between/, ['"50ms"', '"11s"']),
  one('043:5', /slost_count="1" is not between 2 and 1000/, ['"4"', '"1"']),
  one('043:5', /slost_count="1001"/, ['"4"', '"1001"']),
  one('044:4', /lease 200 ms is not shorter than pulse × slost_count = 200 ms/, [
    '"50ms"',
    '"50ms" lease="200ms"',
  ]),
  one('045:4', /lease 60 ms is shorter than 1.5 × pulse = 75 ms/, [
    '"50ms"',
    '"50ms" lease="60ms"',
  ]),
  one('046:4', /agent_deadline="100" is not between/, ['"50ms"', '"50ms" agent_deadline="100"']),
  one('046:4', /agent_deadline="11m" is not between/, ['"50ms"', '"50ms" agent_deadline="11m"']),
  one('047:8', /node "web2" is IPv6, but lan "office" is IPv4/, ['10.0.0.2', 'fd01::2']),
  one('047:8', /laddr="fd01::2"/, ['addr="10.0.0.2"', 'addr="10.0.0.2" laddr="fd01::2"']),
  one('050:5', /longer than 5 minutes/, ['"50ms"', '"10s"'], ['"4"', '"31"']),
  one('051:13', /"Web2" and "web2" of nodes differ only/, [
    '<node name="web2" addr="fd00::2"/>',
    '<node name="Web2" addr="fd00::2"/>',
  ]),
  one('051:11', /"OFFICE" and "office" of lans differ only/, ['name="private"', 'name="OFFICE"']),
  // Errors of the arbiter.
  one('013:17', /<arbiter> needs the attribute "type"/, arbiter('')),
  one(
    '015:17',
    /type="ping" of <arbiter>: the value is not one of operator/,
    arbiter('type="ping"'),
  ),
  one('130:17', /"witness"> needs the attribute "addr"/, arbiter('type="witness" name="w"')),
  one('130:17 130:17', /"name"[^]*"addr"/, arbiter('type="witness"')),
  one('130:17', /type="directory"> needs the attribute "path"/, arbiter('type="directory"')),
  one('130:17', /type="static"> needs the attribute "node"/, arbiter('type="static"')),
  one('130:17', /type="etcd"> needs the attribute "endpoints"/, arbiter('type="etcd"')),
  one('130:17', /type="etcd"> needs the attribute "key"/, etcd('"http://10.0.0.1" cert="/c"')),
  one(
    '131:18',
    /"path" is not allowed in <arbiter type="operator">/,
    arbiter('type="operator"\npath="/"'),
  ),
  one('131:17', /"port" is not allowed/, arbiter('type="static" node="web1" port="9530"')),
  one('132:17', /endpoints="http:\/\/etcd:2379"/, etcd('"http://10.0.0.1 http://etcd:2379"')),
  one('132:17', /endpoints="10.0.0.1:2379"/, etcd('"10.0.0.1:2379"')),
  one('132:17', /endpoints="http:\/\/10.0.0.1:70000"/, etcd('"http://10.0.0.1:70000"')),
  one('132:17', /endpoints="http:\/\/10.0.0.1 http/, etcd('"http://10.0.0.1 http://10.0.0.1"')),
  one('132:17', /prefix="mirrors"/, etcd('"http://10.0.0.1" prefix="mirrors"')),
  one('550:17', /does not begin with https/, arbiter('type="bucket" url="s3://b"')),
  one('550:17', /contains credentials/, arbiter('type="bucket" url="https://id:k/ey@h/b"')),
  one('550:17', /names no bucket/, arbiter('type="bucket" url="http://10.0.0.9:9000/"')),
  one('550:17', /its path may only/, arbiter('type="bucket" url="https://h/a b"')),
  one('133:17', /path="shared\/dir"/, arbiter('type="directory" path="shared/dir"')),
  one('133:17', /path="\/a\/..\/b"/, arbiter('type="directory" path="/a/../b"')),
  one('134:17', /<arbiter> names node "web9"/, arbiter('type="static" node="web9"')),
  one('137:17', /two nodes, but this file has 3/, arbiter('type="fence" path="/etc/f"')),
  one(
    '135:17',
    /the witness "WEB1" has the same name/,
    arbiter('type="witness" name="WEB1" addr="10.0.0.9"'),
  ),
  one(
    '030:17',
    /addr="w.example" of <arbiter>/,
    arbiter('type="witness" name="w" addr="w.example"'),
  ),
  one('011:18', /only one is allowed/, arbiter('type="operator"/>\n<arbiter type="operator"')),
  one('180:17', /port="9453" of <console> belongs to the agent/, console('port="9453"')),
  one('181:17', /"http:\/\/ha.example"/, console('publicurl="http://ha.example"')),
  one('181:17', /"https:\/\/ha.example\/\?a=b"/, console('publicurl="https://ha.example/?a=b"')),
  one('181:17', /"ha.example"/, console('publicurl="ha.example"')),
  one('182:17', /"10.0.0.5 proxy"/, console('trustproxy="10.0.0.5 proxy"')),
  // Errors of alerts.
  one('016:17', /repeat="4" of <alerts>.*with the unit/, timing('repeat="4"')),
  one('072:17', /holddown="2h" of <alerts> is not between 0 and 1h/, timing('holddown="2h"')),
  one('072:17', /calm="999d"/, timing('calm="999d"')),
  one('072:18', /interval="0" of <beat>/, alerts('<beat interval="0"/>')),
  one('011:19', /<beat>.*only one is allowed, and line 18/, alerts('<beat/>', '<beat/>')),
  one('010:18', /<email>/, alerts('<email/>')),
  one('012:18', /"url"/, alerts('<webhook url="https://chat.example"/>')),
  one('015:18', /format="discord"/, alerts('<webhook format="discord"/>')),
  one('015:18', /version="1"/, snmp('version="1"')),
  one('200:19', /"Journald".*line 18/, alerts('<journald/>', '<webhook name="Journald"/>')),
  one('201:18', /"oncal".*oncall/, alerts('<route to="oncal"/>', '<webhook name="oncall"/>')),
  one('202:18', /<route> names nothing/, alerts('<route to=" , "/>')),
  one('202:18', /<mail> names nothing/, mail('to=";"')),
  one('203:18', /host="mx:25" of <snmp>/, alerts('<snmp host="mx:25"/>')),
  one('204:18', /"root" in to/, mail('to="a@b.example, root"')),
  one('204:18', /"A <a@b>" in from/, alerts('<mail host="mx" from="A &lt;a@b>" to="a@b"/>')),
  one('205:18', /path="lamp" of <exec>/, alerts('<exec path="lamp"/>')),
  one('205:18', /ca="ca.pem" of <webhook>/, alerts('<webhook ca="ca.pem"/>')),
  one('206:18', /"secret" of <mail>.*without user/, mail('to="a@b" secret="smtp"')),
  one('206:18', /"ca" of <mail>.*tls="off"/, mail('to="a@b" tls="off" ca="/ca.pem"')),
  one('206:18', /"user" of <snmp>.*version="2c"/, snmp('version="2c" user="u"')),
  one('206:18', /"wrap" of <webhook>.*format="json"/, alerts('<webhook wrap="off"/>')),
  one('207:18', /traps of SNMP version 3/, snmp('user="u" type="trap"')),
  one('208:18', /needs a user/, snmp('version="3"')),
  one('208:18', /at most 32 bytes/, snmp(`user="${'u'.repeat(33)}"`)),
  one('209:18', /"a\/b"/, alerts('<route module="a/b" to="journald"/>', '<journald/>')),
];
