# Runs the commands that an operator would type, on a machine that is not a cluster node. See
# run.sh. $1 is the network prefix, such as 10.0.0.
# shellcheck shell=bash
set -euxo pipefail
net="$1"
cd /root
printf 'StrictHostKeyChecking accept-new\nLogLevel ERROR\n' > .ssh/config

# Start a cluster.
sed "s/10\.0\.0\./$net./g" /usr/share/doc/vegadb/vega-server-cluster.conf > cluster.conf
(umask 077 && echo secret > ops.password)
printf 'user default off\nuser ops on %s ~* &* +@all\n' "$(vega-server hash-password < ops.password)" > users.acl
vega-server certs certs "db1=db1.example,$net.1" "db2=db2.example,$net.2" "db3=db3.example,$net.3"
for n in 1 2 3; do
	scp certs/db$n/* users.acl root@db$n.example:/etc/vegadb/
	sed "s/_ADDR=$net.2/_ADDR=$net.$n/; s/rack-2/rack-$n/" cluster.conf > drop-in
	ssh db$n mkdir -p /etc/systemd/system/vega-server.service.d
	scp drop-in db$n:/etc/systemd/system/vega-server.service.d/cluster.conf
	ssh db$n 'systemctl daemon-reload && systemctl enable --now vega-server'
done
export VEGA_ADDR="$net.1:8342,$net.2:8342,$net.3:8342" VEGA_TLS_CA=certs/ca.crt VEGA_USER=ops VEGA_PASSWORD_FILE=ops.password
until vega-client cluster status --wait --within 1m; do sleep 1; done
vega-client set greeting hello

# ACL LOAD and a reload read the real users file, and node-operator can log in at the node's address.
ssh db1 'echo "user loaded on nopass +ping" >> /etc/vegadb/users.acl'
VEGA_ADDR="$net.1:8342" vega-client acl load
vega-client acl users | grep loaded
ssh db1 'sed -i /loaded/d /etc/vegadb/users.acl && systemctl reload vega-server'
while vega-client acl users | grep loaded; do sleep 1; done
scp certs/ca.crt db1:
# shellcheck disable=SC2029 # the network is known only here
ssh db1 "VEGA_ADDR=$net.1:8342 VEGA_TLS_CA=ca.crt VEGA_USER=node-operator VEGA_PASSWORD_FILE=/var/lib/vegadb/OPERATOR vega-client ping"

# Set up nightly backups.
printf 'VEGA_ADDR=%s\nVEGA_TLS_CA=/etc/vegadb/ca.crt\nVEGA_USER=ops\n' "$VEGA_ADDR" > /etc/default/vega-backup
install -m 644 certs/ca.crt /etc/vegadb/ca.crt
install -m 600 ops.password /etc/vegadb/backup.password
systemctl enable --now vega-backup.timer
systemctl restart vega-backup
vega-client backup verify /var/backups/vegadb/*Z

# Perform a rolling upgrade under load, and check that no acknowledged write is lost.
vega-client bench --records 1000 --duration 1m --rate 100 --callers 4 --verify > bench.log 2>&1 &
for n in 1 2 3; do
	vega-client cluster status --wait --within 1m
	scp vegadb.deb db$n:
	ssh db$n 'dpkg --install vegadb.deb && systemctl restart vega-server'
	sleep 5
done
wait $! || { tail bench.log; exit 1; }

# Replace a dead node.
ssh db3 'systemctl kill --signal KILL vega-server; systemctl stop vega-server; find /var/lib/vegadb/ -mindepth 1 -delete && systemctl start vega-server'
vega-client cluster status --wait --within 2m
test "$(vega-client get greeting)" = hello
set +x
echo "all steps passed under $(systemctl --version | head -1)"
