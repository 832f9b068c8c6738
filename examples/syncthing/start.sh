#!/bin/sh
# Starts Syncthing, which shares the folder $SKEP_DATA/shared with the other nodes.
set -e
home=$SKEP_DATA/syncthing
mkdir -p "$home" "$SKEP_DATA/shared/.stfolder"
[ -e "$home/key.pem" ] || syncthing generate --home "$home" --no-default-folder --skip-port-probing

# Each node shares its device ID as a tag, and waits for those of the others.
echo "{\"tags\": {\"id\": \"$(syncthing serve --home "$home" --device-id)\"}}"
until jq -e 'all(.tags.id)' "$SKEP_NODES" >/dev/null; do sleep 0.2; done
devices=$(jq -r '.[] | "<device id=\"\(.tags.id)\"><address>tcp://\(.name):22000</address></device>"' "$SKEP_NODES")

cat >"$home/config.xml" <<END
<configuration version="36">
  <folder id="shared" path="$SKEP_DATA/shared" rescanIntervalS="2" fsWatcherEnabled="false">$devices</folder>
  $devices
  <gui enabled="false"/>
  <options>
    <listenAddress>tcp://0.0.0.0:22000</listenAddress>
    <reconnectionIntervalS>5</reconnectionIntervalS>
    <startBrowser>false</startBrowser>
    <!-- The nodes talk only to each other: no discovery, relays, STUN, upgrades, usage reports or crash reports. -->
    <globalAnnounceEnabled>false</globalAnnounceEnabled>
    <localAnnounceEnabled>false</localAnnounceEnabled>
    <relaysEnabled>false</relaysEnabled>
    <natEnabled>false</natEnabled>
    <stunKeepaliveStartS>0</stunKeepaliveStartS>
    <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
    <urAccepted>-1</urAccepted>
    <crashReportingEnabled>false</crashReportingEnabled>
  </options>
</configuration>
END
exec syncthing serve --home "$home" --no-browser --no-restart --no-upgrade
