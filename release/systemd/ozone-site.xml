<?xml version="1.0" encoding="UTF-8"?>
<!-- Configuration of ozone-om, ozone-datanode, ozone-s3g and the ozone command.
     "ozone getconf" lists all keys. ozone.service reads this file too, but has its folders in ozone.env.
     The three separate servers also need ozone.security.enabled: see docs/guides/operate.md. -->
<configuration>
  <property><name>ozone.om.address</name><value>localhost</value></property>
  <property><name>ozone.metadata.dirs</name><value>/var/lib/ozone</value></property>
  <property><name>hdds.datanode.dir</name><value>/var/lib/ozone/hdds</value></property>
</configuration>
