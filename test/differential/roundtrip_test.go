//go:build redis

package differential

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/lead"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// tripDatabases lists the databases that a round trip writes to.
var tripDatabases = []int{0, 1, 3, 15, 20}

// A roundTrip migrates a real primary and its replica to a VegaDB cluster, and back.
type roundTrip struct {
	*testing.T
	random           *rand.Rand
	primary, replica oldServer
	cluster          *vegadb.DevCluster
	vega             redis.Server
	db               *client.Client
	fieldsExpire     bool // the real servers support expiring hash fields
	// writer is the application's connection. It rarely changes its database, so that the stream
	// often continues without a SELECT after a snapshot.
	writer *resptest.Client
}

// TestFollowAndLead_RandomRoundTrip follows a real server through failovers, restarts and second
// copies, switches over, and then leads the same servers through similar events. After each event,
// it compares the two sides with its own reader.
func TestFollowAndLead_RandomRoundTrip(t *testing.T) {
	seed := cmp.Or(*firstSeed, uint64(time.Now().UnixMilli()))
	eachServer(t, func(t *testing.T, program string) {
		for stream, role := range []string{"primary", "replica"} {
			t.Run(role, func(t *testing.T) {
				t.Logf("seed %d", seed)
				r := startRoundTrip(t, program, rand.New(rand.NewPCG(seed, uint64(stream))))
				rounds := max(*sequences/50, 1)
				r.follow([]oldServer{r.primary, r.replica}[stream], rounds)
				r.lead(rounds)
			})
		}
	})
}

func startRoundTrip(t *testing.T, program string, random *rand.Rand) *roundTrip {
	options := strings.Fields("--databases 32 --repl-diskless-sync-delay 0 --repl-backlog-size 16kb")
	r := &roundTrip{
		T: t, random: random,
		primary: startOld(t, program, t.TempDir(), options...),
		replica: startOld(t, program, t.TempDir(), options...),
		cluster: vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Databases = 32 }),
	}
	r.vega = redis.Server{Address: r.cluster.Addrs()[0], Timeout: time.Minute}
	var err error
	r.db, err = client.Open(t.Context(), client.Options{Addresses: r.cluster.Addrs()})
	r.must(err)
	t.Cleanup(func() { r.db.Close() })
	replicate(r.replica, r.primary.address)
	r.fieldsExpire = strings.Contains(r.primary.Do("COMMAND INFO hpexpireat"), "hpexpireat")
	r.writer = resptest.Dial(t, r.primary.address, "SELECT 3")
	return r
}

func (r *roundTrip) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// replicate makes s a replica of the server at address.
func replicate(s oldServer, address string) {
	host, port, _ := net.SplitHostPort(address)
	s.Want("+OK", "REPLICAOF", host, port)
	awaitInfo(s, "master_link_status:up")
}

func awaitInfo(s oldServer, text string) {
	suite.Eventually(s.T, s.address+" reports "+text, func() bool { return strings.Contains(s.Do("INFO"), text) })
}

// background runs a tool until the returned function is called, or the test ends.
func (r *roundTrip) background(tool func(ctx context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := tool(ctx); err != nil && ctx.Err() == nil {
			r.Errorf("the tool stopped unexpectedly: %v", err)
		}
	})
	stop = func() {
		cancel()
		wg.Wait()
	}
	r.Cleanup(stop)
	return stop
}

// write sends random writes. Many of them are not idempotent, and some fail.
func (r *roundTrip) write() {
	pick := r.random.IntN
	database := func() int { return tripDatabases[pick(len(tripDatabases))] }
	for range pick(40) {
		// In a line, @ stands for a small number, ? for a database, and ^ for a future time.
		lines := []string{
			"INCR n@", "APPEND s@ @", "SET s@ @ PXAT ^", "RPUSH l@ @", "LPOP l@", "HINCRBY h@ f@ 1", "SADD e@ @",
			"ZINCRBY z@ 1 m@", "DEL n@ h@", "PEXPIREAT l@ ^", "HPEXPIREAT h@ ^ FIELDS 1 f@", "MOVE n@ ?",
		}
		if pick(8) == 0 {
			lines = []string{
				"SELECT ?", "MULTI;INCR n@;SELECT ?;RPUSH l@ x;EXEC", "FUNCTION DELETE lib@",
				`FUNCTION LOAD REPLACE "#!lua name=lib@\nredis.register_function('f@', function() return @ end)"`,
			}
		} else if pick(100) == 0 {
			lines = []string{"FLUSHDB", "SWAPDB 0 ?", "FUNCTION FLUSH"}
		}
		var line strings.Builder
		for _, c := range lines[pick(len(lines))] {
			switch c {
			case '@':
				fmt.Fprint(&line, pick(3))
			case '?':
				fmt.Fprint(&line, database())
			case '^':
				fmt.Fprint(&line, 4_000_000_000_000+int64(pick(1000)))
			default:
				line.WriteRune(c)
			}
		}
		if r.fieldsExpire || !strings.HasPrefix(line.String(), "HPEXPIREAT") {
			r.writer.DoAll(strings.Split(line.String(), ";")...)
		}
	}
}

// contents reads a server's keys, expiry times and libraries without any code of the tools.
func contents(c *resptest.Client) map[string]string {
	all := map[string]string{}
	sorted := func(command ...any) []string { return slices.Sorted(slices.Values(resptest.Strings(c.Do(command...)))) }
	for db := range 32 {
		c.Do("SELECT", db)
		for _, key := range sorted("KEYS", "*") {
			var value any
			switch kind := c.Do("TYPE", key); kind {
			case "+string\r\n":
				value = c.Do("GET", key)
			case "+list\r\n":
				value = c.Do("LRANGE", key, 0, -1)
			case "+set\r\n":
				value = sorted("SMEMBERS", key)
			case "+zset\r\n":
				value = c.Do("ZRANGE", key, 0, -1, "WITHSCORES")
			case "+hash\r\n":
				value = c.Do("HMGET", key, "f0", "f1", "f2")
				if times := c.Do("HPEXPIRETIME", key, "FIELDS", 3, "f0", "f1", "f2"); strings.Contains(times, ":4") {
					value = fmt.Sprint(value, times) // some field expires, which Redis 7.2 does not support
				}
			default:
				value = kind
			}
			if db != 0 || !strings.HasPrefix(key, "vegadb:follow:") {
				all[fmt.Sprint("database ", db, " key ", key)] = fmt.Sprint(value, c.Do("PEXPIRETIME", key))
			}
		}
	}
	for _, word := range resptest.Strings(c.Do("FUNCTION LIST WITHCODE")) {
		if strings.HasPrefix(word, "#!lua") {
			all[word] = "loaded"
		}
	}
	return all
}

// awaitEqual waits until VegaDB and both real servers hold the same data.
func (r *roundTrip) awaitEqual(event string) {
	r.Helper()
	r.Log(event)
	vega := resptest.Dial(r, r.vega.Address)
	defer vega.Close()
	suite.EventuallySucceeds(r, func() error {
		got := contents(vega)
		for _, old := range []oldServer{r.primary, r.replica} {
			want := contents(old.Client)
			for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want)) {
				if got[name] != want[name] {
					return fmt.Errorf("%s: %s is %.200q in VegaDB, but %.200q on %s",
						event, name, got[name], want[name], old.address)
				}
			}
		}
		return nil
	})
}

// follow migrates from source, whose role changes with each failover, and then switches over.
func (r *roundTrip) follow(source oldServer, rounds int) {
	server := redis.Server{Address: source.address, Timeout: time.Minute}
	shards := []follow.Shard{{Server: server}}
	start := func() (stop func()) {
		m := follow.Migration{Options: follow.Options{
			Source: server, Target: r.vega, Client: r.db, Logf: r.Logf,
			Load: loader.LoadOptions{Store: loader.StoreIn(r.db, false)},
		}}
		stop = r.background(func(ctx context.Context) error { return m.Run(ctx, shards) })
		suite.Eventually(r, "the copy is complete", func() bool {
			return len(m.Followers()) > 0 && m.Followers()[0].Status().Phase == follow.Following
		})
		return stop
	}
	r.write()
	stop := start()
	for range rounds {
		r.write()
		events := []string{"a failover", "a restart", "a second copy", "a lost link", "a lost connection to VegaDB"}
		event := events[r.random.IntN(len(events))]
		switch event {
		case "a failover":
			r.primary.Want("+OK", "FAILOVER")
			r.primary, r.replica = r.replica, r.primary
			awaitInfo(r.primary, "role:master")
			awaitInfo(r.replica, "master_link_status:up")
			r.writer = resptest.Dial(r, r.primary.address, "SELECT 3")
		case "a restart", "a second copy":
			stop()
			r.write()
			for i := 0; i < 100 && event == "a second copy"; i++ {
				r.writer.Do("SET", "filler", strings.Repeat("x", 2000)) // overflows the backlog
			}
			stop = start()
		case "a lost link":
			source.Do("CLIENT KILL TYPE replica")
		default:
			resptest.Dial(r, r.vega.Address).Do("CLIENT KILL TYPE normal SKIPME yes")
		}
		r.write()
		r.awaitEqual("follow after " + event)
	}

	// Each of these changes to VegaDB must prevent the switch-over until it is undone.
	vega := resptest.Dial(r, r.vega.Address, "SELECT 9")
	options := follow.SwitchOptions{Pause: time.Minute}
	for change, undo := range map[string]string{
		"SET stray 1": "DEL stray",
		`FUNCTION LOAD "#!lua name=stray\nredis.register_function('stray', function() end)"`: "FUNCTION DELETE stray",
	} {
		vega.Want(resptest.Any, change)
		if _, err := follow.Switch(r.Context(), shards, r.vega, options); !errors.Is(err, follow.ErrDifferent) {
			r.Fatalf("Switch after %s = %v, want ErrDifferent", change, err)
		}
		vega.Do(undo)
	}
	r.write()
	result, err := follow.Switch(r.Context(), shards, r.vega, options)
	if err != nil {
		r.Fatalf("Switch = %+v, %v; want success", result, err)
	}
	stop()
	r.awaitEqual("the switch-over")
	r.primary.Want("+OK", "CONFIG SET min-replicas-to-write 0")
}

// lead makes the old primary a replica of VegaDB.
func (r *roundTrip) lead(rounds int) {
	address := "127.0.0.1:" + freePort(r.T)
	start := func() (stop func()) {
		l, err := net.Listen("tcp", address)
		r.must(err)
		return r.background(func(ctx context.Context) error {
			return lead.Serve(ctx, l, lead.Options{Client: r.db, Logf: func(format string, args ...any) {
				if r.Logf(format, args...); strings.Contains(format, "cannot hold") {
					r.Error("lead named a key that the replica can hold")
				}
			}})
		})
	}
	r.writer = resptest.Dial(r, r.vega.Address)
	stop := start()
	replicate(r.primary, address)
	for range rounds {
		r.write()
		events := []string{"writes", "writes", "a restart", "a lost link", "a crash of a node"}
		event := events[r.random.IntN(len(events))]
		switch event {
		case "a restart":
			stop()
			r.write()
			stop = start()
		case "a lost link":
			r.primary.Do("CLIENT KILL TYPE master")
		case "a crash of a node":
			node := 1 + r.random.IntN(2)
			r.must(r.cluster.Crash(node))
			r.write()
			_, err := r.cluster.Restart(node)
			r.must(err)
		}
		r.write()
		r.awaitEqual("lead after " + event)
	}
}

// A server that shuts down pauses its writes until its replicas acknowledge its exact offset, which
// a Follower never does.
func TestFollow_DoesNotDelayAShutdown(t *testing.T) {
	eachServer(t, func(t *testing.T, program string) {
		r := startRoundTrip(t, program, nil)
		r.background(func(ctx context.Context) error {
			server := redis.Server{Address: r.primary.address}
			m := follow.Migration{Options: follow.Options{
				Source: server, Target: r.vega, Client: r.db, Logf: r.Logf,
				Load: loader.LoadOptions{Store: loader.StoreIn(r.db, false)},
			}}
			return m.Run(ctx, []follow.Shard{{Server: server}})
		})
		r.primary.Want("+OK", "SET k v")
		vega := resptest.Dial(t, r.vega.Address)
		suite.Eventually(t, "VegaDB has the write", func() bool { return vega.Int("EXISTS", "k") == 1 })
		r.primary.Want(1, "WAIT 1 30000")
		r.primary.Want(1, "WAIT 2 500") // only the real replica counts
		r.primary.Want("+OK", "CONFIG SET shutdown-timeout 600")
		r.primary.Send("SHUTDOWN")
		awaitInfo(r.replica, "master_link_status:down")
	})
}

// The replica has 16 databases and no modules. It must survive the copy, and keep no outdated value.
func TestFollowAndLead_NamesKeysThatTheReplicaCannotHold(t *testing.T) {
	eachServer(t, func(t *testing.T, program string) {
		r := startRoundTrip(t, program, nil)
		small := startOld(t, program, t.TempDir())
		vega := resptest.Dial(t, r.vega.Address)
		vega.DoAll("SET late 1", "JSON.SET document $ 1", "SELECT 20", "SET high 1", "SELECT 0")
		l, err := net.Listen("tcp", "127.0.0.1:0")
		r.must(err)
		messages := make(chan string, 1000)
		logf := func(format string, args ...any) { messages <- fmt.Sprintf(format, args...) }
		r.background(func(ctx context.Context) error { return lead.Serve(ctx, l, lead.Options{Client: r.db, Logf: logf}) })
		replicate(small, l.Addr().String())
		vega.DoAll("DEL late", "BF.ADD late 1")
		var output string
		suite.Eventually(t, "lead reports three missing keys", func() bool {
			for len(messages) > 0 {
				output += <-messages + "\n"
			}
			return strings.Contains(output, "missing keys: 3")
		})
		for _, key := range []string{`"document"`, `"high"`, `"late"`} {
			if !strings.Contains(output, key) || strings.Contains(output, "keys sent") {
				t.Errorf("lead printed %s; want %s, and no report of a complete copy", output, key)
			}
		}
		small.Want(0, "DBSIZE")
	})
}
