# collectd-core: the plugin reads all the INFO fields that it needs, and a key's value
# shellcheck shell=sh
. "$(dirname "$0")/check.sh"
usr="$(dirname "$0")/../debian/usr"
cat >collectd.conf <<END
Hostname "host"
BaseDir "$PWD"
PluginDir "$usr/lib/collectd"
TypesDB "$usr/share/collectd/types.db"
Interval 0.5
MaxReadInterval 1
LoadPlugin logfile
<Plugin logfile>
  File "$PWD/log"
</Plugin>
LoadPlugin csv
<Plugin csv>
  DataDir "$PWD/csv"
</Plugin>
LoadPlugin redis
<Plugin redis>
  <Node "node">
    Host "$REDIS_HOST"
    Port "$REDIS_PORT"
    Timeout 20000
    <Query "GET visits">
      Type "gauge"
      Instance "visits"
    </Query>
  </Node>
</Plugin>
END

shows set '^OK' redis-cli -h "$REDIS_HOST" -p "$REDIS_PORT" set visits 7
collectd -f -C collectd.conf &
values=csv/host/redis-node
until grep -qs ',7' $values/gauge-visits-*; do
	kill -0 $! || { echo "FAIL: collectd exited: $(tail -n 1 log)"; exit 1; }
	sleep 0.1
done
kill $!
wait
for name in memory uptime current_connections-clients total_operations; do
	shows $name '^[0-9.]+,[0-9]' cat $values/$name-2*
done
if grep 'not found' log; then
	echo 'FAIL: INFO is missing a field'
	exit 1
fi
echo PASS
