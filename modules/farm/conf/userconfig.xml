<?xml version="1.0" encoding="UTF-8"?>
<!--
  A farm for any application, which runs on every server behind one virtual IP.
  Edit the macros. A systemd service needs nothing else; for other applications, see bin/.
-->
<safe>
  <!-- The virtual IP that clients use: a free address in the network of the servers. -->
  <macro name="VIP" value="192.168.1.100"/>
  <!-- The port of the application. It is a TCP port, unless you change proto in <rule> and the check in <ready>. -->
  <macro name="PORT" value="8080"/>
  <!-- The systemd services of the application, separated by spaces, in the order in which they start. -->
  <macro name="SERVICES" value=""/>

  <service mode="farm" boot="auto">
    <farm drain_timeout="300s">
      <!-- The virtual IP is open on a server only while the application accepts connections there.
           kind="http" with path="/health" checks more; kind="script" with path="ready" runs a file
           in bin/ that you write. -->
      <ready kind="tcp" addr="127.0.0.1" port="%PORT%" interval="1s" timeout="1s" failures="2"
             action="restart" fail_open="on"/>
    </farm>
    <vip>
      <interface_list>
        <!-- name="eth0" selects the network device. The default is the one on the first <lan>. -->
        <interface>
          <virtual_interface type="vmac_invisible">
            <virtual_addr addr="%VIP%" where="alias"/>
          </virtual_interface>
        </interface>
      </interface_list>
      <loadbalancing_list>
        <group name="app">
          <!-- To give servers unequal shares:
               <cluster><host name="node1" power="2"/><host name="node2" power="1"/></cluster> -->
          <rule virtual_addr="%VIP%" port="%PORT%" proto="tcp" filter="on_addr"/>
        </group>
      </loadbalancing_list>
    </vip>
    <user nicestoptimeout="300s" forcestoptimeout="300s" logging="userlog" userlogsize="2048">
      <var name="SERVICES" value="%SERVICES%"/>
    </user>
  </service>
</safe>
