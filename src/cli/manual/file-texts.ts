/** What the manual pages and docs/reference say about the configuration files, beside their schemas. */
import type { ElementRule } from '../../config/schema.ts';

const clusterExample = `<cluster>
  <lans pulse="50ms" slost_count="4">
    <lan name="office" command="on">
      <node name="web1" addr="10.0.0.1"/>
      <node name="web2" addr="10.0.0.2"/>
    </lan>
    <lan name="private">
      <node name="web1" addr="192.168.7.1"/>
      <node name="web2" addr="192.168.7.2"/>
    </lan>
  </lans>
</cluster>`;

const moduleExample = `<safe>
  <macro name="VIP" value="10.0.0.100"/>
  <service mode="farm" maxloop="3">
    <farm>
      <lan name="office"/>
      <ready kind="http" port="80" path="/health"/>
    </farm>
    <vip>
      <interface_list>
        <interface>
          <virtual_interface type="vmac_invisible">
            <virtual_addr addr="%VIP%"/>
          </virtual_interface>
        </interface>
      </interface_list>
      <loadbalancing_list>
        <group name="Web">
          <cluster>
            <host name="web1" power="2"/>
            <host name="web2" power="1"/>
          </cluster>
          <rule port="80" proto="tcp" filter="on_port"/>
          <rule port="443" proto="tcp" filter="on_addr"/>
        </group>
      </loadbalancing_list>
    </vip>
    <user/>
  </service>
</safe>`;

export const configFiles = [
  {
    schema: 'cluster',
    summary: 'the servers and networks of a Holdfast cluster',
    where: '`/etc/holdfast/cluster.xml`, the same on every node.',
    example: clusterExample,
  },
  {
    schema: 'userconfig',
    summary: 'the configuration of a Holdfast module',
    where:
      '`conf/userconfig.xml` of a module. `holdfast confcheck MODULE` checks it, `holdfast config MODULE` applies it.',
    example: moduleExample,
  },
] as const;

/** Says how often an element may occur. */
export function occurrence(rule: ElementRule): string {
  if (rule.max === 1) return rule.min === 0 ? 'Optional.' : 'Once.';
  return rule.min === 0 ? 'Any number of times.' : 'Once or more.';
}
