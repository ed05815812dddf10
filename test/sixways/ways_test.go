//go:build integration || long

package sixways

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

var redisServer = flag.String("redis-server", "", "path to a redis-server binary to test instead of VegaDB")

// A way is a method of sending a command to the server. The test checks that a command behaves the
// same in all of them. The native way uses VegaDB's own binary protocol, and the proxy way uses a
// node that forwards commands to the leader.
type way string

const (
	plain           way = "plain"
	multi           way = "MULTI"
	multiWithScript way = "MULTI beside a script"
	lua             way = "Lua"
	native          way = "native"
	proxy           way = "client port"
)

func ways() []way {
	if *redisServer != "" {
		return []way{plain, multi, multiWithScript, lua}
	}
	return []way{plain, multi, multiWithScript, lua, native, proxy}
}

// A server is a node, a cluster or a real Redis that is dedicated to one way.
type server struct {
	addr       string // address for RESP clients
	nativeAddr string // address for native clients; defaults to addr
	leader     string // address of the node that executes and counts the commands
	advance    func(time.Duration)
}

// startServer starts a server with one partition and a clock that is stopped at now.
func startServer(t *testing.T, w way, now time.Time) server {
	if *redisServer != "" {
		addr := realredis.StartProgram(t, *redisServer)
		return server{addr: addr, leader: addr, advance: time.Sleep}
	}
	s, setClock := stoppedClock(now)
	settings := func(cfg *vegadb.Config) {
		cfg.Partitions = 1
		cfg.Replicas = 1
		setClock(cfg)
	}
	if w != proxy {
		s.addr = vegadbtest.Start(t, settings).Addr()
		s.leader = s.addr
		return s
	}
	// The second node holds no replica, so it receives all events from the leader in a single
	// order.
	cluster := vegadbtest.StartCluster(t, 1, settings)
	second, err := cluster.Add()
	if err == nil {
		err = second.WaitReady(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	s.addr = second.Addr()
	s.leader = cluster.Addrs()[0]
	return s
}

// stoppedClock returns a server that has no addresses yet, and an option that makes a node use the
// clock that the server's advance function controls.
func stoppedClock(now time.Time) (server, func(*vegadb.Config)) {
	var advanced atomic.Int64
	return server{advance: func(d time.Duration) { advanced.Add(int64(d)) }}, func(cfg *vegadb.Config) {
		cfg.Machine = &node.Machine{
			Network: network.OS(),
			Clock:   func() time.Time { return now.Add(time.Duration(advanced.Load())) },
		}
	}
}

func openNative(t *testing.T, addr string) *client.Client {
	c, err := client.Open(t.Context(), client.Options{Addresses: []string{addr}, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// sender returns a function that sends a command in the given way and returns its reply in RESP2.
func sender(t *testing.T, w way, s server, conn *resptest.Client) func(args []string) string {
	switch w {
	case multi:
		return func(args []string) string { return transact(conn, args) }
	case multiWithScript:
		return func(args []string) string { return transact(conn, args, []string{"EVAL", "return 1", "0"}) }
	case lua:
		return func(args []string) string {
			return conn.Do("EVAL", "return redis.pcall(unpack(ARGV))", "0", args)
		}
	case native:
		c := openNative(t, cmp.Or(s.nativeAddr, s.addr))
		return func(args []string) string { return sendNative(t.Context(), c, conn, args) }
	}
	return func(args []string) string { return conn.Do(args) }
}

// transact sends commands as a transaction and returns the reply to the first one. The other
// commands must return 1.
func transact(conn *resptest.Client, commands ...[]string) string {
	all := append([][]string{{"MULTI"}}, commands...)
	replies := conn.Pipeline(append(all, []string{"EXEC"}))
	// replies[0] is for MULTI. If the command was rejected instead of queued, that error is its
	// reply.
	if replies[1] != "+QUEUED\r\n" {
		return replies[1]
	}
	// Strip the array header and the other commands' replies from the reply to EXEC.
	reply := strings.TrimPrefix(replies[len(replies)-1], fmt.Sprintf("*%d\r\n", len(commands)))
	return strings.TrimSuffix(reply, strings.Repeat(":1\r\n", len(commands)-1))
}

// sendNative sends a command over the native protocol. That protocol does not carry valid commands
// without keys, so those are sent on conn instead.
func sendNative(ctx context.Context, c *client.Client, conn *resptest.Client, words []string) string {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	spec, err := types.Table().Resolve(args)
	if err == nil {
		if keys := spec.KeysOf(args); keys.Len() == 0 {
			return conn.Do(words)
		}
	}
	// The last two arguments say whether the command is read-only, and select RESP2.
	reply, err := c.DoRaw(ctx, args, err == nil && spec.Kind == command.KindRead, 2)
	if err != nil {
		return "failed: " + err.Error()
	}
	return string(reply)
}
