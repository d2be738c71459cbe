<?xml version="1.0" encoding="UTF-8"?>
<!--
  A floating address, which is on one of the servers whose service is running.
  Edit the macros.
-->
<safe>
  <!-- The virtual IP that clients use: a free address in the network of the servers. -->
  <macro name="VIP" value="192.168.1.100"/>
  <!-- The systemd service that must be running on the server that holds the address. -->
  <macro name="UNIT" value="haproxy"/>

  <service mode="farm" boot="auto">
    <!-- With preempt="on", the address returns to the server with the highest priority. -->
    <float preempt="off">
      <!-- To prefer a server to the others, which have 100: <host name="node1" priority="101"/> -->
      <track name="service" unit="%UNIT%" interval="1s" rise="1" fall="1"/>
    </float>
    <vip>
      <interface_list>
        <interface>
          <real_interface>
            <virtual_addr addr="%VIP%"/>
          </real_interface>
        </interface>
      </interface_list>
    </vip>
    <user>
      <var name="TRACKED_UNITS" value="%UNIT%"/>
    </user>
  </service>
</safe>
