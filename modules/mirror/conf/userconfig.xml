<?xml version="1.0" encoding="UTF-8"?>
<!--
  A mirror for any application, which runs on one of two servers, with its directory on both and one virtual IP.
  Edit the macros. A systemd service needs nothing else; for other applications, see bin/.
  With an <arbiter> in cluster.xml, takeovers are automatic. Otherwise, use `holdfast prim` and `holdfast second`.
-->
<safe>
  <!-- The virtual IP that clients use: a free address in the network of the servers. -->
  <macro name="VIP" value="192.168.1.100"/>
  <!-- The directory of the application's data, with the same path on both servers. -->
  <macro name="DIR" value="/srv/data"/>
  <!-- The fastest network in cluster.xml that contains only the two servers. -->
  <macro name="LAN" value="net1"/>
  <!-- A TCP port on which the application answers when it is ready. -->
  <macro name="PORT" value="8080"/>
  <!-- The systemd services of the application, separated by spaces, in the order in which they start. -->
  <macro name="SERVICES" value=""/>

  <service mode="mirror" boot="auto">
    <!-- timing: default, fast, vm or wan. `holdfast timing` shows the resulting deadlines. -->
    <heart timing="default">
      <heartbeat name="%LAN%" ident="flow"/>
      <!-- The virtual IP opens when the application answers. -->
      <ready kind="tcp" port="%PORT%" interval="1s" timeout="1s" failures="3" action="restart"/>
    </heart>
    <!-- async="none": when fsync returns, the data is on both disks. -->
    <rfs async="none">
      <replicated dir="%DIR%" mode="read_only">
        <!-- A file that exists when the right file system is mounted:
        <tocheck path="PG_VERSION"/> -->
        <!-- Files that the other server does not need:
        <notreplicated path="tmp"/> -->
      </replicated>
      <!-- A further copy on a distant server, for which no write waits:
      <distant node="dr1" lan="wan"/> -->
    </rfs>
    <vip>
      <interface_list>
        <interface>
          <real_interface>
            <virtual_addr addr="%VIP%" where="one_side_alias"/>
          </real_interface>
        </interface>
      </interface_list>
    </vip>
    <user nicestoptimeout="300s" forcestoptimeout="300s" logging="userlog" userlogsize="2048">
      <var name="SERVICES" value="%SERVICES%"/>
    </user>
  </service>
</safe>
