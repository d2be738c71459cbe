<?xml version="1.0" encoding="UTF-8"?>
<!--
  A web farm: nginx on every server behind one virtual IP.
  Edit the values of the first two macros; everything else works unchanged.
  What nginx serves is in conf/nginx.conf of this module.
-->
<safe>
  <!-- The virtual IP that clients use: a free address in the network of the servers. -->
  <macro name="VIP" value="192.168.1.100"/>
  <!-- The port that clients use. Other farms can use the same port with a different VIP, but a program that listens on
       all addresses of the servers cannot. -->
  <macro name="PORT" value="80"/>

  <!-- The number of nginx processes on each server. -->
  <macro name="WORKERS" value="2"/>
  <!-- How long a stop waits for requests to end, in seconds. -->
  <macro name="GRACE" value="10"/>

  <service mode="farm" boot="auto">
    <farm drain_timeout="300s">
      <!-- The virtual IP is open on a server only while nginx answers there. -->
      <ready kind="http" addr="%VIP%" port="%PORT%" path="/holdfast-ready"
             interval="500ms" timeout="1s" failures="2" action="restart" fail_open="on"/>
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
        <group name="web">
          <!-- on_addr: a client stays with its server. on_port: each connection is assigned separately. -->
          <rule virtual_addr="%VIP%" port="%PORT%" proto="tcp" filter="on_addr"/>
        </group>
      </loadbalancing_list>
    </vip>
    <user nicestoptimeout="60s" forcestoptimeout="30s" logging="userlog" userlogsize="2048">
      <var name="VIP" value="%VIP%"/>
      <var name="PORT" value="%PORT%"/>
      <var name="WORKERS" value="%WORKERS%"/>
      <var name="GRACE" value="%GRACE%"/>
    </user>
  </service>
</safe>
