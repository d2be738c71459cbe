/** Tests what a further order adds to a userconfig.xml. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { extendedXml } from '../../../src/protect/extension-xml.ts';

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
