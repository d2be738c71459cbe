<?xml version="1.0" encoding="UTF-8"?>
<!--
  One address for the web console, which goes on when the server that shows it fails.
  Edit the value of the first macro; everything else works unchanged.
-->
<safe>
  <!-- The virtual IP of the console: a free address in the network of the servers. -->
  <macro name="VIP" value="192.168.1.99"/>
  <!-- The port of the console, as in <console port="…"/> of cluster.xml. -->
  <macro name="PORT" value="9443"/>

  <service mode="farm" boot="auto">
    <farm drain_timeout="5s">
      <!-- The agent starts the console itself; the module only brings visitors to a server where it answers. -->
      <ready kind="tcp" addr="127.0.0.1" port="%PORT%" interval="250ms" timeout="1s" failures="2" action="noaction"/>
    </farm>
    <vip>
      <interface_list>
        <interface>
          <virtual_interface type="vmac_invisible">
            <virtual_addr addr="%VIP%" where="alias"/>
          </virtual_interface>
        </interface>
      </interface_list>
      <loadbalancing_list>
        <group name="console">
          <!-- on_addr: all connections of a browser reach the same server. -->
          <rule virtual_addr="%VIP%" port="%PORT%" proto="tcp" filter="on_addr"/>
        </group>
      </loadbalancing_list>
    </vip>
  </service>
</safe>
