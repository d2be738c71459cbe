<?xml version="1.0" encoding="UTF-8"?>
<!--
  A small web application with an SQLite database: nginx and the application run on one of two servers,
  with the database on both and one virtual IP.
  Edit the macros; everything else works unchanged. The application is bin/notes.py; replace it with yours.
  With an <arbiter> in cluster.xml, takeovers are automatic. Otherwise, use `holdfast prim` and `holdfast second`.
-->
<safe>
  <!-- The virtual IP that clients use: a free address in the network of the servers. -->
  <macro name="VIP" value="192.168.1.100"/>
  <!-- The directory of the data, with the same path on both servers. The database is in DIR/data. -->
  <macro name="DIR" value="/srv/notes"/>
  <!-- The fastest network in cluster.xml that contains only the two servers. -->
  <macro name="LAN" value="net1"/>
  <!-- The port that clients use. No other program on the servers may listen on it. -->
  <macro name="PORT" value="80"/>

  <!-- The port of the application behind nginx. -->
  <macro name="APP_PORT" value="8081"/>
  <!-- How long a stop waits for requests to end, in seconds. -->
  <macro name="GRACE" value="10"/>

  <service mode="mirror" boot="auto">
    <heart timing="default">
      <heartbeat name="%LAN%" ident="flow"/>
      <!-- The virtual IP opens when the application and its database answer. -->
      <ready kind="http" port="%PORT%" path="/holdfast-ready"
             interval="1s" timeout="5s" failures="3" action="restart"/>
    </heart>
    <!-- async="none": when a client receives the answer for a note, it is on both disks. -->
    <rfs async="none">
      <replicated dir="%DIR%" mode="read_only"/>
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
    <user nicestoptimeout="300s" forcestoptimeout="60s" logging="userlog" userlogsize="2048">
      <var name="DIR" value="%DIR%"/>
      <var name="PORT" value="%PORT%"/>
      <var name="APP_PORT" value="%APP_PORT%"/>
      <var name="GRACE" value="%GRACE%"/>
    </user>
  </service>
</safe>
