<?xml version="1.0" encoding="UTF-8"?>
<!--
  Any application on a single server, which is restarted when it fails.
  For a systemd service that is running, `holdfast watch NAME` writes this file. For other applications, see bin/.
-->
<safe>
  <!-- The port of the application. -->
  <macro name="PORT" value="8080"/>
  <!-- The systemd services of the application, separated by spaces, in the order in which they start. -->
  <macro name="SERVICES" value=""/>

  <service mode="light" boot="auto">
    <check>
      <!-- <http> and <greeting> check more than that something accepts connections. -->
      <tcp ident="app" failures="2"><to port="%PORT%"/></tcp>
    </check>
    <!-- The application's data. When a second server joins, mode="mirror" keeps it on both:
    <rfs><replicated dir="/srv/data"/></rfs> -->
    <user nicestoptimeout="300s" forcestoptimeout="300s" logging="userlog" userlogsize="2048">
      <var name="SERVICES" value="%SERVICES%"/>
    </user>
  </service>
</safe>
