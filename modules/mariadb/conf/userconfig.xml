<?xml version="1.0" encoding="UTF-8"?>
<!--
  MariaDB on one of two servers, with its data on both and one virtual IP.
  Edit the macros; everything else works unchanged. The settings of the server are in conf/my.cnf of this module.
  With an <arbiter> in cluster.xml, takeovers are automatic. Otherwise, use `holdfast prim` and `holdfast second`.
-->
<safe>
  <!-- The virtual IP that clients use: a free address in the network of the servers. -->
  <macro name="VIP" value="192.168.1.100"/>
  <!-- The directory of the data, with the same path on both servers. The database is created in DIR/data. -->
  <macro name="DIR" value="/srv/mariadb"/>
  <!-- The fastest network in cluster.xml that contains only the two servers. -->
  <macro name="LAN" value="net1"/>
  <!-- The port that clients use. No other MariaDB or MySQL on the servers may listen on it. -->
  <macro name="PORT" value="3306"/>

  <!-- The directory of its socket. -->
  <macro name="SOCKETS" value="/run/mysqld"/>
  <!-- The time limit for a clean stop, in seconds. After it, the server is killed, and recovers at its next start. -->
  <macro name="GRACE" value="60"/>
  <!-- The time limit for a start, in seconds. -->
  <macro name="START" value="240"/>

  <service mode="mirror" boot="auto">
    <heart timing="default">
      <heartbeat name="%LAN%" ident="flow"/>
      <!-- The virtual IP opens when MariaDB answers, which is after its crash recovery at a takeover. -->
      <ready kind="script" path="ready" interval="1s" timeout="5s" failures="3" start_timeout="1h"
          action="restart"/>
    </heart>
    <!-- async="none": when a client receives the answer to a commit, it is on both disks. -->
    <rfs async="none">
      <replicated dir="%DIR%" mode="read_only"/>
    </rfs>
    <!-- `holdfast drill` may rehearse a takeover on the secondary. With every="1d", that happens daily. -->
    <drill probe="probe"/>
    <vip>
      <interface_list>
        <interface>
          <real_interface>
            <virtual_addr addr="%VIP%" where="one_side_alias"/>
          </real_interface>
        </interface>
      </interface_list>
    </vip>
    <user nicestoptimeout="300s" forcestoptimeout="60s" logging="userlog" userlogsize="2048">
      <var name="DIR" value="%DIR%"/>
      <var name="PORT" value="%PORT%"/>
      <var name="SOCKETS" value="%SOCKETS%"/>
      <var name="GRACE" value="%GRACE%"/>
      <var name="START" value="%START%"/>
    </user>
    <!-- Detects a server that dies during its recovery, before it has ever answered. -->
    <errd polltimer="10s">
      <proc name="mariadb" nameregex="." argregex="--datadir=%DIR%/data" class="prim" action="restart"/>
    </errd>
    <check>
      <!-- Raises an alert when another server has taken the port on the secondary. -->
      <script ident="vacant" exec="vacant" when="second" interval="10s" action="noaction"/>
      <!-- Raises an alert when no connection is left for ordinary users. -->
      <script ident="connections" exec="connections" when="prim" interval="10s" action="noaction"/>
    </check>
  </service>
</safe>
