/** Tests what a further order adds to a userconfig.xml, and when it may replace a copy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { courseOf } from '../../../src/protect/extension.ts';
import { extendedXml } from '../../../src/protect/extension-xml.ts';
import type { ServerState } from '../../../src/protect/local-server.ts';

const none = {
  ...{ dirs: [], notReplicated: [], monitors: [], compared: [], ignored: [] },
  ...{ isStrict: false, units: { first: [], last: [] } },
};
/** The lines with a plus sign are the new ones. */
const marked = `<safe>
  <service mode='mirror'>
    <!-- <rfs> is tuned. -->
    <rfs async='second'>
      <replicated dir="%DIR%"><notreplicated path="tmp"/></replicated>
+      <replicated dir="/srv/50%% &amp; more"><notreplicated path="tmp"/>
+      </replicated>
    </rfs>
    <user><var name='SERVICES' value='%UNITS%'/></user>
+    <inspect>
+      <ignore path="/etc/key"/>
+    </inspect>
  </service>
</safe>
`;

for (const end of ['\n', '\r\n']) {
  test(`the user's text survives, with ${JSON.stringify(end)}`, () => {
    const xml = marked.replace(/^\+.*\n/gm, '').replaceAll('\n', end);
    const units = { first: ['milter'], last: ['a.timer'] };
    const more = { ...none, units, dirs: ['/srv/50% & more'], ignored: ['/etc/key'] };
    const expected = marked.replace(/^\+/gm, '').replace('%UNITS%', 'milter $& a.timer');
    assert.equal(extendedXml(xml, none), xml);
    assert.equal(extendedXml(xml, more), expected.replaceAll('\n', end));
  });
}

test('an extension never replaces data that may be newer', () => {
  const server = (role: string, signature: string) =>
    ({ status: { signature, pair: { role } } }) as unknown as ServerState;
  assert.equal(courseOf(server('primary', 'new'), server('none', 'old')), 'deliver');
  assert.equal(courseOf(server('none', 'new'), server('none', 'old')), 'wait');
  assert.equal(courseOf(server('none', 'new'), server('primary', 'old')), 'takeBack');
  assert.equal(courseOf(server('secondary', 'new'), server('primary', 'new')), 'deliver');
});
