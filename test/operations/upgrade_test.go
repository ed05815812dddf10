//go:build operations && upgrade

package operations

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/pubsubtest"
	plainredis "github.com/prakashpandey/vegadb/internal/tools/redis"
)

// A player runs the commands from the operations guides on simulated machines. p.sh(machine,
// script) runs a shell script that must succeed, and p.find(heading, language) returns a code block
// from a guide.
//
// The cluster consists of db1 to db3 at 10.0.0.1 to 10.0.0.3. The standby, a read-only copy of the
// cluster for disaster recovery, is a single node at 10.1.0.2. Backups are restored into another
// single node at 10.1.0.1. A router runs on the application's machine, at 10.0.0.4.

// entryPoints lists the addresses of the cluster's nodes and of its router.
var entryPoints = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"}

var (
	older = flag.String("older", "", "path to a checkout of an older release, with its three binaries built")
	first = flag.String("first", "", "like -older, for the release before it; if set, the cluster begins there")
)

// The test starts a cluster of an older release and follows docs/upgrade.md while clients write
// orders (see orderLoad) and publish and subscribe on every node and on a router. It upgrades the
// router and the standby, then upgrades two nodes, rolls them back, and finally upgrades all nodes.
// No subscriber may miss a message at any time. Afterward, the cluster, a restore of its archive
// (the continuous backup), and its standby must each contain every acknowledged order and a
// complete search index.
func TestUpgrade_FollowingTheGuideLosesNothing(t *testing.T) {
	if *older == "" {
		t.Fatal("-older is missing: run make test-upgrade")
	}
	logging.Disable() // go-redis would log every attempt to reach a restarting node
	p := newPlayer(t)
	p.startOlderRelease(cmp.Or(*first, *older))
	load := p.startLoad()
	defer load.messages.Stop()
	p.expectProgress("before the upgrade", load)
	if *first != "" {
		p.linkRelease(*older)
		p.upgradeAllButTheNodes(load)
		p.upgradeNodes(load, clusterversion.Oldest)
		p.sh(operator, "rm -r before-upgrade old-release")
	}

	p.clone()
	p.upgradeAllButTheNodes(load)
	p.upgradeTwoNodesAndRollBack(load)
	p.upgradeNodes(load, clusterversion.Newest)

	// The delivery guarantee holds during failures too, even for the subscribers on db1 and on the
	// router, which subscribed before the cluster version increased.
	for _, n := range []string{"3", "2"} {
		p.w.kill("db" + n)
		p.startAndWait("db"+n, "10.0.0."+n)
	}
	p.expectMessages("after two crashes", load)
	acknowledged := load.stop()

	// The cluster must have equal replicas, and must still have the user named "added" that
	// startOlderRelease created. The user "shop" must still be restricted to its own keys.
	p.sh(operator, "vega-client cluster verify")
	p.sh(operator, "vega-client cluster users | grep added")
	for _, address := range entryPoints {
		err := p.connect(address, "shop").Get(t.Context(), "key-1").Err()
		if !redis.HasErrorPrefix(err, "NOPERM") {
			t.Errorf("GET of another user's key on %s returned %v, want NOPERM", address, err)
		}
	}
	p.expectOrders("the cluster", "10.0.0.1", acknowledged)
	p.expectIndex("the cluster", "10.0.0.2")

	p.sh(operator, "sleep 3; vega-client backup verify /backups/archive")
	p.startSingleNode("other", "10.1.0.1")
	p.sh(operator, "vega-client --addr 10.1.0.1:8342 restore /backups/archive --into-other-cluster --overwrite")
	p.expectOrders("the restored archive", "10.1.0.1", acknowledged)
	p.expectIndex("the restored archive", "10.1.0.1")

	// Switch over to the standby, which must then contain every order.
	p.sh(operator, `vega-client --addr 10.1.0.2:8342 follow "$FIRST" --switch`)
	p.expectOrders("the standby", "10.1.0.2", acknowledged)
	p.expectIndex("the standby", "10.1.0.2")
}

// upgradeAllButTheNodes installs the release in the operator's home, and upgrades the router and the
// standby to it.
func (p *player) upgradeAllButTheNodes(load *orderLoad) {
	// The guide's first commands take a backup with the old client and then install the new
	// release.
	p.sh(operator, strings.Join(p.find("Rolling upgrade", "sh").Lines, "\n"))
	p.upgradeRouter()
	p.upgradeStandby()
	p.expectProgress("with the router and the standby upgraded", load)
}

// upgradeNodes upgrades all nodes to the installed release, whose cluster version is v.
func (p *player) upgradeNodes(load *orderLoad, v clusterversion.Version) {
	p.sh(operator, p.upgradeCommands())
	p.sh(operator, fmt.Sprintf("vega-client cluster status --wait | grep 'cluster version %d'", v))
	p.expectProgress(fmt.Sprint("after the upgrade to version ", v), load)
}

// linkRelease makes the operator's home look like the given checkout after `make build`.
func (p *player) linkRelease(dir string) {
	for _, name := range []string{"Makefile", "packaging", "vega-server", "vega-client", "vega-router"} {
		p.link(name, filepath.Join(dir, name))
	}
}

// playSection runs the sh blocks under a heading.
func (p *player) playSection(heading string) {
	for _, b := range p.blocks {
		if b.Heading != heading || b.Language != "sh" {
			continue
		}
		for _, c := range b.Commands() {
			p.play(operator, &b, c)
		}
	}
}

// startOlderRelease starts a cluster of the release in dir, with users, data in four partitions,
// a search index, an archive, a standby and a router.
func (p *player) startOlderRelease(dir string) {
	p.linkRelease(dir)
	p.sh(operator, "make install")
	// All users have the password that connect sends, so skip the block that generates passwords.
	p.sh(operator, "for user in shop ops backup prometheus; do echo secret > $user.password; done")
	p.sh(operator, "chmod 600 *.password")
	p.sh(operator, p.script("cat > users.acl"))
	settings, err := os.ReadFile(filepath.Join(dir, "packaging/vega-server-cluster.conf"))
	p.w.must(err)
	home := filepath.Join(p.w.root(operator), "home")
	p.w.must(os.WriteFile(filepath.Join(home, "vega-server-cluster.conf"),
		[]byte(p.w.subnets.Replace(string(settings))), 0o600))
	p.playSection("Start a cluster")

	p.sh(operator, p.loginToCluster()+" VEGA_TIMEOUT=1m")
	p.sh(operator, "until vega-client cluster status --wait | grep '3 nodes'; do sleep 0.1; done")
	// Three splits turn the initial partition into four.
	for _, partition := range []string{"0", "0", "1"} {
		p.sh(operator, "vega-client cluster split "+partition+" --force --wait")
	}
	p.sh(operator, "seq 20000 | vega-client load - --format lines --prefix key-")
	p.sh(operator, "vega-client ft.create orders prefix 1 shop:order: schema number numeric")
	p.sh(operator, "vega-client acl setuser added on nopass +ping")
	p.sh(operator, "vega-client cluster settings archive /backups/archive")
	p.startSingleNode("standby", "10.1.0.2")
	p.startFollower()
	p.t.Cleanup(func() { p.stopFollower(home) })
	p.startRouter()
}

// startRouter starts the installed router as a service on the application's machine.
func (p *player) startRouter() {
	p.sh(operator, `vega-server certs certs app=10.0.0.4
scp /usr/local/bin/vega-router app:/usr/local/bin/
scp /usr/local/lib/systemd/system/vega-router.service app:/etc/systemd/system/
scp certs/app/* certs/ca.crt ops.password app:/etc/vegadb/
files=$(ssh app echo /etc/vegadb)
ssh app 'cat > /etc/vegadb/vega-router.toml' <<END
cluster = "10.0.0.1:8342,10.0.0.2:8342"
cluster-user = "ops"
cluster-password-file = "$files/ops.password"
cluster-tls-ca = "$files/ca.crt"
tls-cert = "$files/server.crt"
tls-key = "$files/server.key"
addr = "10.0.0.4:8342"
admin-addr = ""
END
ssh app systemctl start vega-router
until vega-client --addr 10.0.0.4:8342 ping; do sleep 0.1; done`)
}

// upgradeRouter runs the guide's upgrade loop for the router.
func (p *player) upgradeRouter() {
	p.sh(operator, strings.ReplaceAll(p.upgradeCommandsFor(app), "vega-server", "vega-router"))
	p.sh(operator, "ssh app cat /usr/local/bin/vega-router | cmp - vega-router")
}

// upgradeCommands returns the guide's script that upgrades each node in a loop and then compares
// the replicas.
func (p *player) upgradeCommands() string {
	return p.script("for host in")
}

// script returns the first code block that starts with the given text.
func (p *player) script(start string) string {
	for _, b := range p.blocks {
		if strings.HasPrefix(b.Lines[0], start) {
			return strings.Join(b.Lines, "\n")
		}
	}
	p.t.Fatalf("the guides have no block that starts with %q", start)
	return ""
}

// upgradeCommandsFor is like upgradeCommands, but loops over the given hosts.
func (p *player) upgradeCommandsFor(hosts string) string {
	_, body, _ := strings.Cut(p.upgradeCommands(), "\n")
	return "for host in " + hosts + "; do\n" + body
}

// upgradeTwoNodesAndRollBack upgrades two nodes and then downgrades them, so that the old release
// has to start from logs and snapshots written by the new one.
func (p *player) upgradeTwoNodesAndRollBack(load *orderLoad) {
	commands := p.upgradeCommandsFor("db1 db2")
	p.sh(operator, commands)
	p.sh(operator, "vega-client --addr 10.0.0.1:8342 save")
	p.expectProgress("with two nodes upgraded", load)

	p.sh(operator, strings.NewReplacer(
		"/usr/local/bin/vega-server", "old-release/vega-server",
		"/usr/local/lib/systemd/system/", "old-release/",
	).Replace(commands))
	for _, machine := range []string{"db1", "db2"} {
		p.sh(machine, "cmp /usr/local/bin/vega-server ../../"+operator+"/home/old-release/vega-server")
	}
	p.expectProgress("after the rollback", load)
}

// expectProgress waits for new orders and messages, and checks that a search on each entry point
// finds all of the orders. It also checks the delivery of all messages so far.
func (p *player) expectProgress(when string, load *orderLoad) {
	ctx, cancel := context.WithTimeout(p.t.Context(), waitLimit)
	defer cancel()
	want := load.count() + 100
	wantMessages := load.messages.Sent() + 300
	p.w.must(clustertest.Poll(ctx, func() error {
		if got := load.count(); got < want {
			return fmt.Errorf("%s: %d orders acknowledged, want %d", when, got, want)
		}
		if got := load.messages.Sent(); got < wantMessages {
			return fmt.Errorf("%s: %d messages sent, want %d", when, got, wantMessages)
		}
		return nil
	}))
	for _, address := range entryPoints {
		if got := p.countIndexed(address); got < int64(want) {
			p.t.Errorf("%s: a search on %s found %d orders, want at least %d", when, address, got, want)
		}
	}
	p.expectMessages(when, load)
	p.logStatus(when)
}

// expectMessages checks that the subscribers have received every message, unless they were
// disconnected.
func (p *player) expectMessages(when string, load *orderLoad) {
	summary, err := load.messages.Check()
	if err != nil {
		p.t.Errorf("%s: %v", when, err)
		return
	}
	p.t.Logf("%s: %s", when, summary)
}

func (p *player) logStatus(when string) {
	status, err := p.run(operator, "vega-client cluster status --wait")
	p.w.must(err)
	p.t.Logf("%s:\n%s", when, status)
}

// upgradeStandby runs the guide's upgrade loop for the standby and restarts its follower.
func (p *player) upgradeStandby() {
	loop := p.upgradeCommandsFor("standby")
	loop = strings.TrimSuffix(loop, "\nvega-client cluster verify") // this standby is a single node
	p.sh(operator, "(export VEGA_ADDR=10.1.0.2:8342\n"+loop+")")
	p.sh(operator, "kill $(cat follow.pid)")
	p.startFollower()
}

// startFollower runs the guide's commands that start the follower, the "vega-client follow" process
// that copies changes to the standby. It records the follower's process ID.
func (p *player) startFollower() {
	commands := strings.Join(p.find("Set up a standby", "sh").Lines, "\n")
	p.sh(operator, "rm -f follow.log\n"+commands+"\necho $! > follow.pid")
}

// stopFollower terminates the follower, and logs its output if the test has failed.
func (p *player) stopFollower(home string) {
	if output, err := os.ReadFile(filepath.Join(home, "follow.log")); err == nil && p.t.Failed() {
		p.t.Logf("the follower's output ends with:\n%s", output[max(0, len(output)-4000):])
	}
	text, _ := os.ReadFile(filepath.Join(home, "follow.pid"))
	if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
		_ = syscall.Kill(pid, syscall.SIGTERM) // it may already have exited
	}
}

// connect returns a client for one node. It does not retry, so each write is sent once.
func (p *player) connect(address, user string) *redis.Client {
	certificate, err := os.ReadFile(filepath.Join(p.w.root(operator), "home/certs/ca.crt"))
	p.w.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	c := redis.NewClient(&redis.Options{
		Addr: p.w.subnets.Replace(address) + ":8342", Username: user, Password: "secret", Protocol: 2,
		TLSConfig: &tls.Config{RootCAs: roots}, MaxRetries: -1, ReadTimeout: time.Minute,
	})
	p.t.Cleanup(func() { c.Close() })
	return c
}

// An orderLoad runs one client per entry point. Each transaction stores an order and appends the
// order's number to a list, which is usually in another partition. Each entry point also has a
// publisher and a subscriber.
type orderLoad struct {
	messages *pubsubtest.Workload
	t        *testing.T
	cancel   context.CancelFunc
	done     sync.WaitGroup

	mu           sync.Mutex
	sent         int   // guarded by mu
	acknowledged []int // guarded by mu
}

func (p *player) startLoad() *orderLoad {
	ctx, cancel := context.WithCancel(p.t.Context())
	l := &orderLoad{t: p.t, cancel: cancel}
	var nodes []*plainredis.Server
	for _, address := range entryPoints {
		ops := p.connect(address, "ops").Options()
		nodes = append(nodes, &plainredis.Server{
			Address: ops.Addr, Username: ops.Username, Password: ops.Password, TLS: ops.TLSConfig,
			Timeout: ops.ReadTimeout,
		})
		c := p.connect(address, "shop")
		l.done.Go(func() {
			for ctx.Err() == nil {
				l.order(c)
				time.Sleep(20 * time.Millisecond) // leave CPU time for the servers
			}
		})
	}
	l.messages = pubsubtest.Start(ctx, nodes, 30*time.Millisecond)
	return l
}

func (l *orderLoad) order(c *redis.Client) {
	l.mu.Lock()
	l.sent++
	number := l.sent
	l.mu.Unlock()

	ctx := context.Background()
	_, err := c.TxPipelined(ctx, func(tx redis.Pipeliner) error {
		tx.HSet(ctx, fmt.Sprint("shop:order:", number), "number", number)
		tx.RPush(ctx, "shop:orders", number)
		return nil
	})
	if err != nil {
		return // this client's node is restarting
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = append(l.acknowledged, number)
}

// count returns the number of acknowledged orders.
func (l *orderLoad) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acknowledged)
}

// stop stops the load and returns the numbers of the acknowledged orders.
func (l *orderLoad) stop() []int {
	l.cancel()
	l.done.Wait()
	l.t.Logf("%d of %d transactions were acknowledged", len(l.acknowledged), l.sent)
	if len(l.acknowledged) < l.sent/2 || l.sent < 100 {
		l.t.Errorf("%d of %d transactions were acknowledged, want at least 100 sent and half of them acknowledged",
			len(l.acknowledged), l.sent)
	}
	return l.acknowledged
}

// expectOrders checks that a server contains the initial keys and every acknowledged order, and
// that every transaction was applied atomically and only once.
func (p *player) expectOrders(name, address string, acknowledged []int) {
	ctx := p.t.Context()
	c := p.connect(address, "ops")
	list, err := c.LRange(ctx, "shop:orders", 0, -1).Result()
	p.w.must(err)
	keys, err := c.Keys(ctx, "shop:order:*").Result()
	p.w.must(err)
	listed := map[string]bool{}
	for _, number := range list {
		listed["shop:order:"+number] = true
	}
	if len(listed) != len(list) || len(keys) != len(list) {
		p.t.Errorf("%s has %d orders and a list of %d numbers, of which %d are distinct; want all three counts equal",
			name, len(keys), len(list), len(listed))
	}
	for _, key := range keys {
		if !listed[key] {
			p.t.Fatalf("%s has %s, but its number is not in the list", name, key)
		}
	}
	for _, number := range acknowledged {
		if !listed[fmt.Sprint("shop:order:", number)] {
			p.t.Fatalf("%s is missing the acknowledged order %d", name, number)
		}
	}
	if initialKeys, err := c.Keys(ctx, "key-*").Result(); len(initialKeys) != 20000 {
		p.t.Errorf("%s has %d of the keys from before the upgrade (error: %v), want 20000", name, len(initialKeys), err)
	}
}

// expectIndex checks that the index finds every order.
func (p *player) expectIndex(name, address string) {
	ctx := p.t.Context()
	c := p.connect(address, "ops")
	want, err := c.LLen(ctx, "shop:orders").Result()
	p.w.must(err)
	if got := p.countIndexed(address); got != want {
		p.t.Errorf("a search on %s found %d orders, want %d", name, got, want)
	}
}

// countIndexed returns the number of orders that a search finds. If the index is still being built,
// the search waits for it.
func (p *player) countIndexed(address string) int64 {
	reply, err := p.connect(address, "ops").
		// With LIMIT 0 0, the reply contains only the number of matches. The timeout is in
		// milliseconds.
		Do(p.t.Context(), "FT.SEARCH", "orders", "@number:[1 +inf]", "LIMIT", 0, 0, "TIMEOUT", 50_000).Int64Slice()
	p.w.must(err)
	return reply[0]
}
