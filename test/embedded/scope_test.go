//go:build integration || long

package embedded

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests commands without keys, such as CLIENT KILL and SCRIPT LOAD. Each declares a
// scope, which states whether it applies to one connection, one node or the whole cluster. Behind a
// load balancer, a client cannot choose its server, so a command with cluster scope must have the
// same effect at every node and router.
//
// A node stores data, and a router is a proxy in front of the nodes. The tests run on a simulated
// clock and network. dialRESP3(t, addr, commands...) connects and runs commands that must return
// OK. Words sends a command and returns its reply as space-separated words, and WantWords(want,
// command) checks that text.

// pool is a cluster of three nodes and two routers. It represents the servers behind a load
// balancer.
type pool struct {
	*vegadb.DevCluster
	t       *testing.T
	routers []*app.Router
	addrs   []string // nodes first, then routers
}

const poolNodes = 3

func withPool(t *testing.T, test func(p *pool), options ...func(*vegadb.Config)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		options = append(options, func(c *vegadb.Config) { c.Partitions, c.ACLPasswordHash = 3, config.HashSHA256 })
		p := &pool{t: t, DevCluster: vegadbtest.StartCluster(t, poolNodes, options...)}
		p.addrs = slices.Clone(p.Addrs())
		for range 2 {
			router := inprocess.StartRouter(t, p.Addrs())
			p.routers = append(p.routers, router)
			p.addrs = append(p.addrs, router.Addr())
		}
		time.Sleep(time.Second) // let the routers poll each node
		test(p)
	})
}

func (p *pool) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// dialAll opens a new connection to each node and router.
func (p *pool) dialAll(setup ...string) (all []*resptest.Client) {
	for _, addr := range p.addrs {
		all = append(all, dialRESP3(p.t, addr, setup...))
	}
	return all
}

// keylessCommands returns the commands and subcommands that have no keys, and therefore must
// declare a scope.
func keylessCommands() (all []*command.Spec) {
	table := types.Table()
	for id := range table.MaxID() + 1 {
		if spec := table.ByID(uint16(id)); !spec.Keyed() {
			// A container, such as CLIENT, cannot be called without a subcommand.
			isContainer := len(spec.Subs) > 0 && !spec.ArityOK(1)
			if !isContainer {
				all = append(all, spec)
			}
		}
	}
	return all
}

const (
	createIndex = "FT.CREATE idx PREFIX 1 doc: SCHEMA n NUMERIC"
	oneScript   = `"return 1"`
	// oneDigest is the SHA-1 digest of oneScript.
	oneDigest  = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	oneLibrary = `"#!lua name=lib\nredis.register_function('f', function() return 1 end)"`
)

// scopeProbe measures the scope of a command: whether its effect is visible on one connection, on
// one node, or in the whole cluster.
//
// One connection sends the commands in change. Every connection sends query before and after that,
// and the set of connections whose reply changed determines the observed scope. It must equal the
// declared scope of each command named in covers. The commands in setup run first, and those in
// cleanup run last. "$ID" stands for the ID of a client that is blocked in BLPOP on a router.
type scopeProbe struct {
	covers, setup, change, query, cleanup string
	// pattern is a regular expression that selects the relevant part of the reply. If it is empty,
	// the whole reply is compared.
	pattern string
}

var scopeProbes = []scopeProbe{
	// Connection scope. In covers, "client|setname" names the subcommand CLIENT SETNAME.
	{covers: "client|setname client|getname", change: "CLIENT SETNAME a", query: "CLIENT GETNAME"},
	{
		covers: "client|setinfo client|info", change: "CLIENT SETINFO lib-name a",
		query: "CLIENT INFO", pattern: `lib-name=\S*`,
	},
	{covers: "client|capa", change: "CLIENT CAPA redirect", query: "CLIENT INFO", pattern: `capa=\S*`},
	{covers: "select", change: "SELECT 1", query: "CLIENT INFO", pattern: `db=\d+`},
	{covers: "client|tracking client|trackinginfo", change: "CLIENT TRACKING ON", query: "CLIENT TRACKINGINFO"},
	{covers: "client|getredir", change: "CLIENT TRACKING ON", query: "CLIENT GETREDIR"},
	{covers: "vega|consistency", change: "VEGA CONSISTENCY local", query: "VEGA CONSISTENCY"},
	{covers: "multi", change: "MULTI", query: "PING"},
	{covers: "auth acl|whoami", setup: "ACL SETUSER ann on >a +@all", change: "AUTH ann a", query: "ACL WHOAMI"},

	// Node scope. LOLWUT serves as a harmless command whose calls INFO counts.
	{covers: "info", change: "LOLWUT", query: "INFO commandstats", pattern: `cmdstat_lolwut:calls=\d+`},
	{covers: "config|resetstat", change: "LOLWUT; CONFIG RESETSTAT; LOLWUT; LOLWUT; LOLWUT",
		query: "INFO commandstats", pattern: `cmdstat_lolwut:calls=\d+`},
	{covers: "acl|log", change: "AUTH nobody wrong", query: "ACL LOG", pattern: `object AUTH`},
	{covers: "hotkeys|start hotkeys|get", change: "HOTKEYS START METRICS 1 CPU", query: "HOTKEYS GET",
		pattern: `tracking-active 1`,
		cleanup: "HOTKEYS STOP; HOTKEYS RESET"},

	// Cluster scope.
	{covers: "dbsize", change: "SET k v", query: "DBSIZE", cleanup: "DEL k"},
	{covers: "keys", change: "SET k v", query: "KEYS *", cleanup: "DEL k"},
	{covers: "scan", change: "SET k v", query: "SCAN 0 COUNT 1000", cleanup: "DEL k"},
	{covers: "randomkey flushall", setup: "SET k v", change: "FLUSHALL", query: "RANDOMKEY"},
	{covers: "flushdb", setup: "SET k v", change: "FLUSHDB", query: "GET k"},
	{covers: "swapdb", setup: "SET k v", change: "SWAPDB 0 1", query: "GET k", cleanup: "FLUSHALL"},
	{covers: "ft.create ft._list", change: createIndex, query: "FT._LIST", cleanup: "FLUSHALL"},
	{covers: "ft.dropindex", setup: createIndex, change: "FT.DROPINDEX idx", query: "FT._LIST"},
	{covers: "script|load script|exists", change: "SCRIPT LOAD " + oneScript, query: "SCRIPT EXISTS " + oneDigest,
		cleanup: "SCRIPT FLUSH"},
	{
		covers: "script|show", change: "EVAL " + oneScript + " 0", query: "SCRIPT SHOW " + oneDigest,
		cleanup: "SCRIPT FLUSH",
	},
	{
		covers: "script|flush", setup: "EVAL " + oneScript + " 0", change: "SCRIPT FLUSH",
		query: "EVALSHA " + oneDigest + " 1 k",
	},
	{covers: "function|load function|list", change: "FUNCTION LOAD " + oneLibrary, query: "FUNCTION LIST",
		cleanup: "FUNCTION FLUSH"},
	{covers: "function|delete function|dump", setup: "FUNCTION LOAD " + oneLibrary, change: "FUNCTION DELETE lib",
		query: "FUNCTION DUMP"},
	{covers: "function|flush", setup: "FUNCTION LOAD " + oneLibrary, change: "FUNCTION FLUSH", query: "FCALL f 0"},
	{covers: "config|set", change: "CONFIG SET maxmemory-policy allkeys-lru", query: "CONFIG GET maxmemory-policy",
		cleanup: "CONFIG SET maxmemory-policy noeviction"},
	{covers: "acl|setuser acl|users", change: "ACL SETUSER bob", query: "ACL USERS", cleanup: "ACL DELUSER bob"},
	{covers: "acl|deluser acl|list", setup: "ACL SETUSER bob", change: "ACL DELUSER bob", query: "ACL LIST"},
	{covers: "acl|getuser", change: "ACL SETUSER bob", query: "ACL GETUSER bob", cleanup: "ACL DELUSER bob"},
	{covers: "acl|dryrun", change: "ACL SETUSER bob", query: "ACL DRYRUN bob PING", cleanup: "ACL DELUSER bob"},
	{covers: "client|list", change: "CLIENT SETNAME found", query: "CLIENT LIST NAME found", pattern: "name=found"},
	{covers: "client|kill", change: "CLIENT KILL ID $ID", query: "CLIENT LIST ID $ID", pattern: `id=\d+`},
	{covers: "client|unblock", change: "CLIENT UNBLOCK $ID", query: "CLIENT LIST ID $ID", pattern: "flags=b"},
	{covers: "pubsub|channels", change: "SUBSCRIBE __keyspace@0__:k", query: "PUBSUB CHANNELS"},
	{covers: "pubsub|numsub", change: "SUBSCRIBE __keyspace@0__:k", query: "PUBSUB NUMSUB __keyspace@0__:k"},
	{covers: "pubsub|numpat", change: "PSUBSCRIBE __keyspace@0__:*", query: "PUBSUB NUMPAT"},
	{covers: "pubsub|shardchannels", change: "SSUBSCRIBE news", query: "PUBSUB SHARDCHANNELS"},
	{covers: "pubsub|shardnumsub", change: "SSUBSCRIBE news", query: "PUBSUB SHARDNUMSUB news"},
}

// testedElsewhere lists the commands that change the cluster but have no scopeProbe, along with the
// tests that cover them.
var testedElsewhere = map[string]string{
	"client|pause": "TestClientPause_StopsWritesAtEveryNodeAndRouter", "client|unpause": "the same",
	"script|kill": "TestScriptKill_WorksAtAnyPort", "function|kill": "the same",
	"publish": "pubsub_test.go", "spublish": "the same", "function|restore": "functions_test.go",
	"acl|load": "users_test.go", "sentinel|failover": "sentinel_master_test.go", "sync": "test/tools/lead_test.go",
	"ft.alter": "search_definitions_test.go", "ft.drop": "the same",
	"ft.aliasadd": "the same", "ft.aliasupdate": "the same", "ft.aliasdel": "the same",
	"config|rewrite": "TestBroadcast_NamesAServerThatItCannotReach",
}

// rejectedByRouters lists the commands that only a node can execute.
const rejectedByRouters = "save bgsave bgrewriteaof lastsave acl|setuser acl|deluser acl|save acl|load " +
	"cluster|slot-stats sentinel|failover sync shutdown"

func TestScope_IsDeclaredForEveryCommandWithoutKeys(t *testing.T) {
	t.Parallel()
	for _, spec := range keylessCommands() {
		name := spec.FullName()
		probed := slices.ContainsFunc(scopeProbes, func(p scopeProbe) bool {
			return slices.Contains(strings.Fields(p.covers), name)
		})
		switch {
		case spec.Scope == "":
			t.Errorf("%s has no scope; declare one in its Spec", name)
		case spec.Scope == command.ScopeCluster && spec.Access.Changes() && !probed && testedElsewhere[name] == "":
			t.Errorf("%s changes the cluster, so it needs a scopeProbe", name)
		}
	}
}

// runAll sends a list of commands separated by semicolons. For a subscription, it reads the push
// message that confirms it.
func runAll(c *resptest.Client, lines string) {
	for line := range strings.SplitSeq(lines, "; ") {
		if strings.Contains(line, "SUBSCRIBE") {
			c.Send(line)
			c.Receive()
		} else if line != "" {
			c.Words(line)
		}
	}
}

// observeScope runs a probe on the server p.addrs[at], and returns the scope within which the
// change is visible. If the result matches no scope, it returns a description of the replies
// instead.
func (p *pool) observeScope(probe scopeProbe, at int) command.Scope {
	admin := dialRESP3(p.t, p.addrs[0])
	actor := dialRESP3(p.t, p.addrs[at])
	blocked := dialRESP3(p.t, p.addrs[len(p.addrs)-1])
	withID := strings.NewReplacer("$ID", blocked.Words("CLIENT ID"))
	blocked.Send("BLPOP nothing 0")
	observers := append(p.dialAll(), actor)
	queryAll := func() (replies []string) {
		pause := time.Millisecond // simulated time for other goroutines to finish their work
		if strings.Contains(probe.setup+probe.change, "ACL") {
			pause = 600 * time.Millisecond // routers poll for user changes
		}
		time.Sleep(pause)
		for _, c := range observers {
			reply := c.Words(withID.Replace(probe.query))
			replies = append(replies, regexp.MustCompile(cmp.Or(probe.pattern, "(?s).*")).FindString(reply))
		}
		return replies
	}
	runAll(admin, probe.setup)
	before := queryAll()
	runAll(actor, withID.Replace(probe.change))
	after := queryAll()
	runAll(dialRESP3(p.t, p.addrs[at]), probe.cleanup)
	for _, c := range append(observers, admin, blocked) {
		c.Close()
	}

	var changed []int
	for i := range observers {
		if before[i] != after[i] {
			changed = append(changed, i)
		}
	}
	actorIndex := len(observers) - 1
	switch {
	case slices.Equal(changed, []int{actorIndex}):
		return command.ScopeConnection
	case slices.Equal(changed, []int{at, actorIndex}):
		return command.ScopeNode
	case len(changed) == len(observers):
		return command.ScopeCluster
	}
	return command.Scope(fmt.Sprintf("none: the replies changed from %q to %q", before, after))
}

func TestScope_MatchesWhereAChangeIsVisible(t *testing.T) {
	withPool(t, func(p *pool) {
		for _, probe := range scopeProbes {
			// Make the change at each node, and at the first router, whose index is poolNodes.
			for at := range poolNodes + 1 {
				needsNode := strings.HasPrefix(probe.change, "ACL") || strings.HasPrefix(probe.change, "SSUBSCRIBE")
				if at == poolNodes && needsNode {
					continue
				}
				got := p.observeScope(probe, at)
				for name := range strings.FieldsSeq(probe.covers) {
					if want := types.Table().Find(name).Scope; got != want {
						p.t.Errorf("%s at server %d: observed scope %s, but the command table declares %s",
							name, at, got, want)
					}
				}
			}
		}
	})
}

// exampleArguments holds arguments for the commands that require them. All other commands are sent
// without arguments.
var exampleArguments = map[string]string{
	"echo": "a", "auth": "default a", "select": "0", "wait": "0 1", "waitaof": "0 0 1", "keys": "*", "scan": "0",
	"clusterscan": "0", "swapdb": "0 1", "publish": "a b", "spublish": "a b", "replconf": "capa eof",
	"subscribe": "__keyspace@0__:k", "psubscribe": "__keyspace@0__:*", "ssubscribe": "a",
	"client|setname": "a", "client|setinfo": "lib-name a", "client|tracking": "OFF", "client|caching": "YES",
	"client|unblock": "1", "client|kill": "ID 1", "client|reply": "ON", "client|pause": "0", "client|no-evict": "ON",
	"client|no-touch": "ON", "client|capa": "a", "client|import-source": "OFF", "client|list": "TYPE pubsub",
	"command|getkeys": "GET k", "command|getkeysandflags": "GET k", "command|docs": "GET", "command|info": "GET",
	"config|get": "maxmemory", "config|set": "maxmemory 0", "latency|history": "command",
	"commandlog|get": "1 SLOW", "commandlog|len": "SLOW", "commandlog|reset": "SLOW", "hotkeys|start": "METRICS 1 CPU",
	"acl|getuser": "default", "acl|dryrun": "default PING", "acl|setuser": "ann", "acl|deluser": "nobody",
	"script|debug": "NO", "script|exists": oneDigest, "script|show": oneDigest, "script|load": oneScript,
	"function|load": "REPLACE " + oneLibrary, "function|delete": "missing", "function|restore": "invalid",
	"ft.create": "a b", "ft.alter": "a SCHEMA ADD b", "ft.aliasadd": "a b", "ft.aliasupdate": "a b", "ft.aliasdel": "a",
	"ft.dropindex": "a", "ft.drop": "a KEEPDOCS", "ft.info": "a", "ft.search": "a *", "ft.aggregate": "a *",
	"ft.hybrid": "a SEARCH * VSIM @v $q", "ft.tagvals": "a b",
	"ft.cursor":       "READ a 1",
	"cluster|keyslot": "k", "cluster|replicas": "a", "cluster|slaves": "a", "cluster|countkeysinslot": "1",
	"cluster|getkeysinslot": "1 1", "cluster|slot-stats": "SLOTSRANGE 0 1",
	"sentinel|master": "other", "sentinel|get-master-addr-by-name": "other", "sentinel|replicas": "other",
	"sentinel|slaves": "other", "sentinel|sentinels": "other", "sentinel|ckquorum": "other",
	"sentinel|failover": "other",
}

// differingReplies lists the commands whose replies may differ between servers even though they do
// not have node scope. These replies are random, describe the connection, or contain the address
// that the client connected to.
const differingReplies = "hello client|id client|info acl|genpass wait waitaof clusterscan " +
	"cluster|slots cluster|shards cluster|nodes cluster|info sentinel|masters"

func TestScope_OnlyCommandsAboutTheNodeDependOnTheServer(t *testing.T) {
	withPool(t, func(p *pool) {
		for _, spec := range keylessCommands() {
			name := spec.FullName()
			line := strings.TrimSpace(strings.ReplaceAll(name, "|", " ") + " " + exampleArguments[name])
			if name == "shutdown" || name == "sync" {
				line += " invalid" // otherwise they would stop the node or send a file
			}
			var replies []string
			for i, c := range p.dialAll() {
				c.Send(line)
				reply := resptest.Words(c.Receive())
				c.Close()
				if strings.Contains(reply, "wrong number of arguments") && name != "sync" {
					p.t.Fatalf("%s needs exampleArguments", name)
				}
				rejected := slices.Contains(strings.Fields(rejectedByRouters), name)
				if i < poolNodes || !rejected {
					replies = append(replies, reply)
				}
			}
			mayDiffer := spec.Scope == command.ScopeNode || slices.Contains(strings.Fields(differingReplies), name)
			if !mayDiffer && len(slices.Compact(slices.Clone(replies))) > 1 {
				p.t.Errorf("%s has the scope %s, but its replies differ: %.200q", line, spec.Scope, replies)
			}
		}
	})
}

func TestBroadcast_NamesAServerThatItCannotReach(t *testing.T) {
	withPool(t, func(p *pool) {
		node := dialRESP3(p.t, p.addrs[0])
		router := dialRESP3(p.t, p.addrs[poolNodes])
		// expectNamed checks that each command fails, at a node and at a router, with an error that
		// says that it reached only some servers and names the missing one.
		expectNamed := func(name string, lines ...string) {
			p.t.Helper()
			for _, c := range []*resptest.Client{node, router} {
				for _, line := range lines {
					if got := c.Words(line); !strings.HasPrefix(got, "ERR only") || !strings.Contains(got, name) {
						p.t.Errorf("%s = %q, want an error that names %s", line, got, name)
					}
				}
			}
		}
		p.must(p.routers[1].Close(p.t.Context()))
		time.Sleep(time.Second)
		// A router that has shut down gracefully is not reported as unreachable.
		node.WantWords("0", "CLIENT KILL ID 1")

		p.must(p.Stop(p.t.Context(), 2))
		expectNamed("node "+p.addrs[2], "CLIENT UNBLOCK 1", "SCRIPT KILL")
		// Reads can skip a node that is known to be down, because it has no clients to count.
		// Changes must still report it, because the node would miss them.
		soon(p.t, "0", func() string { return node.Words("PUBSUB NUMPAT") })
		expectNamed("node "+p.addrs[2], "CLIENT KILL ID 1", "CLIENT PAUSE 0", "CONFIG SET maxmemory 0")
	})
}

// An RQ worker calls CLIENT LIST at startup and exits if the call fails.
func TestBroadcast_ReadsSurviveTheFailureOfAnyNode(t *testing.T) {
	for failed := range poolNodes {
		t.Run(strconv.Itoa(failed), func(t *testing.T) {
			withPool(t, func(p *pool) {
				node := dialRESP3(p.t, p.addrs[(failed+1)%poolNodes], "CLIENT SETNAME worker")
				router := dialRESP3(p.t, p.addrs[poolNodes])
				p.must(p.Stop(p.t.Context(), failed))
				var wg sync.WaitGroup
				wg.Go(func() { router.WantWords("0", "PUBSUB NUMPAT") })
				if got := node.Words("CLIENT LIST"); !strings.Contains(got, "name=worker") {
					p.t.Errorf("CLIENT LIST = %q, want the client named worker", got)
				}
				wg.Wait()
			})
		})
	}
}

func TestClientKill_ClosesAUsersConnectionsEverywhere(t *testing.T) {
	withPool(t, func(p *pool) {
		dialRESP3(p.t, p.addrs[0], "ACL SETUSER shop on >a ~* +@all -@admin")
		time.Sleep(time.Second)
		for _, addr := range p.addrs {
			shop := p.dialAll("AUTH shop a")
			for _, line := range []string{"CLIENT KILL USER default", "CLIENT LIST", "CLIENT PAUSE 1"} {
				if got := shop[poolNodes].Words(line); !strings.HasPrefix(got, "NOPERM") {
					p.t.Errorf("%s without permission = %q, want NOPERM", line, got)
				}
			}
			dialRESP3(p.t, addr).WantWords(strconv.Itoa(len(shop)), "CLIENT KILL USER shop")
			for i, c := range shop {
				if got := c.Receive(); !resptest.Lost(got) {
					p.t.Errorf("the connection to server %d received %q, want it to be closed", i, got)
				}
			}
		}
	})
}

func TestClientKill_ReachesAClientThatPosesAsARouterWithAnOldPassword(t *testing.T) {
	withPool(t, func(p *pool) {
		admin := dialRESP3(p.t, p.addrs[0], "ACL SETUSER ops on >old ~* &* +@all")
		inprocess.Open(p.t,
			client.Options{Addresses: p.Addrs(), Username: "ops", Password: "old", Name: wire.RouterName})
		time.Sleep(time.Second)
		// The client calls itself a router, and is spared while its password is valid. After the
		// password changes, it must be killed like any other client.
		admin.WantWords("0", "CLIENT KILL USER ops")
		admin.WantWords("OK", "ACL SETUSER ops resetpass >new")
		if got, err := strconv.Atoi(admin.Words("CLIENT KILL USER ops")); err != nil || got < poolNodes {
			p.t.Errorf("CLIENT KILL closed %d connections (error: %v), want at least one per node", got, err)
		}
	})
}

func TestClientKill_SparesTheCallerAndTheConnectionsBetweenServers(t *testing.T) {
	withPool(t, func(p *pool) {
		for at := range p.addrs {
			all := p.dialAll("SET a 1", "SET b 1", "SET c 1")
			c := all[at]
			// Each client's line contains both "addr=" and "laddr=".
			if list := c.Words("CLIENT LIST SKIPME yes"); strings.Count(list, "addr=")/2 != len(all)-1 {
				p.t.Errorf("CLIENT LIST = %s, want %d other clients", list, len(all)-1)
			}
			c.WantWords(strconv.Itoa(len(all)-1), "CLIENT KILL TYPE normal")
			c.WantWords("ERR No such client", "CLIENT KILL 127.0.0.1:1")
			c.WantWords("1", "CLIENT KILL TYPE normal SKIPME no")
			if got := c.Receive(); !resptest.Lost(got) {
				p.t.Errorf("a client that killed itself received %q, want the connection to be closed", got)
			}
			c.Close()
			time.Sleep(10 * time.Millisecond) // let the server remove the connection
		}
	})
}

func TestConnectionsBetweenNodes_AreNotLimitedOrCountedAsClients(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.IdleTimeout = 2 * time.Second })
		for _, addr := range cluster.Addrs() {
			c := dialRESP3(t, addr, "SET a 1", "SET b 1", "SET c 1", "CONFIG SET maxclients 2")
			c.Close()
		}
		time.Sleep(time.Second)
		before, _ := strconv.Atoi(dialRESP3(t, cluster.Addrs()[0]).Words("CLIENT ID"))
		time.Sleep(5 * time.Second)
		first := dialRESP3(t, cluster.Addrs()[0])
		second := dialRESP3(t, cluster.Addrs()[0])
		// Consecutive IDs show that no node had to reconnect after idle-timeout.
		first.WantWords(strconv.Itoa(before+1), "CLIENT ID")
		if info := second.Words("INFO clients"); !strings.Contains(info, "connected_clients:2\r") {
			t.Errorf("INFO clients = %q, want two connected clients", info)
		}
	})
}

func TestClientPause_StopsWritesAtEveryNodeAndRouter(t *testing.T) {
	withPool(t, func(p *pool) {
		writers := p.dialAll()
		admin := dialRESP3(p.t, p.addrs[poolNodes], "CLIENT PAUSE 60000 WRITE")
		for i, c := range writers {
			c.Send(fmt.Sprint("SET k", i, " v"))
		}
		time.Sleep(time.Second)
		// None of the writes may have run during the pause.
		admin.WantWords("0", "DBSIZE")
		began := time.Now()
		dialRESP3(p.t, p.addrs[0], "CLIENT UNPAUSE")
		for i, c := range writers {
			if got := resptest.Words(c.Receive()); got != "OK" || time.Since(began) > 10*time.Second {
				p.t.Errorf("server %d replied %q after %v, want OK without waiting for the pause to expire",
					i, got, time.Since(began))
			}
		}
	})
}

func TestClientID_IsUniqueAndNeverRedirectsToTheWrongClient(t *testing.T) {
	withPool(t, func(p *pool) {
		seen := map[string]bool{}
		for at, c := range slices.Concat(p.dialAll(), p.dialAll()) {
			id := c.Words("CLIENT ID")
			// An ID below 2^53 is exact in clients that represent numbers as float64.
			if n, err := strconv.ParseUint(id, 10, 53); err != nil || n == 0 || seen[id] {
				p.t.Errorf("CLIENT ID = %s, want a unique ID below 2^53", id)
			}
			seen[id] = true
			for i, other := range p.dialAll() {
				got := other.Words("CLIENT TRACKING ON REDIRECT " + id)
				if sameServer := i == at%len(p.addrs); sameServer != (got == "OK") {
					p.t.Errorf("REDIRECT from server %d to a client of server %d = %q, want OK only on "+
						"the same server", i, at%len(p.addrs), got)
				} else if !sameServer && !strings.Contains(got, "connect both clients to the same server") {
					p.t.Errorf("the error %q does not explain how to fix the problem", got)
				}
			}
		}
	})
}

const counterScript = "return redis.call('INCR', KEYS[1]) > 0"

// expectCounter runs counterScript with EVALSHA at each address. It uses keys in several
// partitions, and also calls the script in transactions, where a client cannot fall back to EVAL.
func (p *pool) expectCounter(want string, addrs ...string) {
	p.t.Helper()
	for _, addr := range addrs {
		c := dialRESP3(p.t, addr)
		for key := range 4 {
			call := fmt.Sprint("EVALSHA ", script.Digest(counterScript), " 1 ", key)
			c.WantWords("OK", "MULTI")
			c.WantWords("QUEUED", call)
			for _, got := range []string{c.Words("EXEC"), c.Words(call)} {
				if !strings.HasPrefix(got, want) {
					p.t.Fatalf("EVALSHA at %s = %q, want %s", addr, got, want)
				}
			}
		}
	}
}

func (p *pool) restart(i int) {
	_, err := p.Restart(i)
	p.must(err)
	p.must(p.WaitSettled(p.t.Context()))
}

func TestScript_IsKnownEverywhereHoweverItHasArrived(t *testing.T) {
	withPool(t, func(p *pool) {
		source := strconv.Quote(counterScript)
		for _, lines := range []string{
			"SCRIPT LOAD " + source, "MULTI; SCRIPT LOAD " + source + "; EXEC", "EVAL " + source + " 1 k",
		} {
			for _, addr := range []string{p.addrs[1], p.addrs[poolNodes]} {
				runAll(dialRESP3(p.t, addr), lines)
				p.expectCounter("1", p.addrs...)
				dialRESP3(p.t, p.addrs[poolNodes+1], "SCRIPT FLUSH")
				p.expectCounter("NOSCRIPT", p.addrs...)
			}
		}
	})
}

func TestScriptLoad_ReachesNodesThatAreDownOrRestartOrJoin(t *testing.T) {
	withPool(t, func(p *pool) {
		p.must(p.Stop(p.t.Context(), 2))
		c := dialRESP3(p.t, p.addrs[poolNodes])
		soon(p.t, script.Digest(counterScript), func() string {
			return c.Words("SCRIPT LOAD " + strconv.Quote(counterScript))
		})
		p.restart(2)
		for i := range poolNodes { // restart every node to clear all script caches
			p.must(p.Stop(p.t.Context(), i))
			p.restart(i)
		}
		_, err := p.Add()
		p.must(err)
		p.must(p.WaitSettled(p.t.Context()))
		p.expectCounter("1", append(p.Addrs(), inprocess.StartRouter(p.t, p.Addrs()).Addr())...)
	})
}

func TestScriptLoad_ScriptTooLargeToStoreReachesAllCaches(t *testing.T) {
	withPool(t, func(p *pool) {
		source := "return 1 --" + strings.Repeat("x", 1<<20)
		resptest.Dial(p.t, p.addrs[0]).Want(script.Digest(source), "SCRIPT LOAD", source)
		for i, c := range p.dialAll() {
			if info := c.Words("INFO everything"); i < poolNodes &&
				!strings.Contains(info, "number_of_cached_scripts:1") {
				p.t.Errorf("node %d does not have the script in its cache", i)
			}
			c.WantWords("1", "EVALSHA "+script.Digest(source)+" 1 k")
		}
	}, func(c *vegadb.Config) { c.MaxValueBytes = 2 << 20 })
}

func TestScriptFlush_IsNotUndoneByANodeThatReturns(t *testing.T) {
	withPool(t, func(p *pool) {
		c := dialRESP3(p.t, p.addrs[0])
		c.WantWords(script.Digest(counterScript), "SCRIPT LOAD "+strconv.Quote(counterScript))
		p.expectCounter("1", p.addrs...)
		p.must(p.Stop(p.t.Context(), 2))
		soon(p.t, "OK", func() string { return c.Words("SCRIPT FLUSH") })
		p.restart(2)
		p.expectCounter("NOSCRIPT", append(p.Addrs(), p.addrs[poolNodes:]...)...)
	})
}
