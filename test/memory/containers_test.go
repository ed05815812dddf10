//go:build linux && memory

package memory

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file sends crowds to real servers with default settings. Their cgroups reveal memory that is
// not charged to buffer-limit.

// worstCalls need no key of the client's own, so they run on a nearly full node.
var worstCalls = []call{
	{"GET string", alone}, {"GET string", inTransaction}, {"GET string", inScript},
	{"GETEX string PERSIST", alone}, {"GETEX string PERSIST", inTransaction}, {"GETEX string PERSIST", inScript},
	{"SORT set ALPHA", alone}, {"XRANGE stream - +", inTransaction},
	{"FT.SEARCH found red", alone}, {"FT.AGGREGATE found red LOAD 1 @body", alone},
	{"PUBSUB CHANNELS", alone}, {"COMMAND DOCS", alone}, {"CLIENT LIST", alone}, {"KEYS *", inTransaction},
	{"FUNCTION DUMP", alone}, {"FUNCTION LIST WITHCODE", alone},
}

// checkCrowds runs the crowds through one route. A router has half as much memory as a node.
func checkCrowds(t *testing.T, bytes int, route string) {
	nodes := 3
	if route == "node" {
		nodes = 1
	}
	routerCgroup := inCgroups(t, bytes/2) // first, so that it is removed after the nodes have exited
	r := startRow(t, bytes, nodes, dataType{})
	front := r.Node(1)
	if nodes > 1 {
		leader, err := r.Leader(stepContext(t), 0)
		must(t, err)
		front = r.Others(leader)[0]
	}
	addr := front.Addr
	pid := front.Pid()
	if route == "router" {
		router := startRouter(t, routerCgroup, r.addr)
		addr = router.Addr
		pid = router.Pid()
	}
	var behind []string
	for _, n := range r.Nodes() {
		behind = append(behind, n.Addr)
	}
	c := &crowd{t: t, stall: 2 * time.Second, together: func(send func()) {
		must(t, syscall.Kill(pid, syscall.SIGSTOP))
		send()
		must(t, syscall.Kill(pid, syscall.SIGCONT))
	}}
	c.start(bytes/128, []string{"string", "set", "stream"}, addr, behind...)
	defer r.logPeak(t)()

	// The clients' own keys take up most of the memory for data.
	c.size = 40
	leave := c.enter(scene{}, addr)
	for _, call := range callsOf("GETDEL @string") {
		c.check(call)
	}
	leave()

	// The replies to each of the following crowds would fill the whole container.
	c.size = 130
	big := c.big
	s := scene{setup: []string{
		"FT.CREATE found PREFIX 1 doc: SCHEMA title TEXT", "HSET doc:1 title red body BIG",
		`FUNCTION LOAD "#!lua name=crowd\nredis.register_function('f', function() end) --` + big[:900<<10] + `"`,
	}}
	for i := range 4 {
		s.setup = append(s.setup, fmt.Sprint("SET ", i, big[:400<<10], " a"))
	}
	s.setup = append(s.setup, "SUBSCRIBE BIG")
	s.perClient = []string{"CLIENT SETNAME " + big[:1024], "CLIENT SETINFO LIB-NAME " + big[:1024]}
	leave = c.enter(s, addr)
	node := r.dial(t)
	for i := 0; !r.holds(node, 80); i++ {
		node.Want("+OK", "SET", fmt.Sprint("ballast", i), noise[:mib/2])
	}
	for _, call := range worstCalls {
		t.Log(call)
		c.check(call)
	}
	t.Log("blocking reads, and all calls together")
	c.checkBlockedReaders()
	c.check(worstCalls...)
	leave()
	checkFastReaderBesideSlowOnes(t, addr, big)
}

func startRouter(t *testing.T, prefix []string, cluster string) *clustertest.Daemon {
	router, err := clustertest.NewDaemon(t.TempDir())
	must(t, err)
	router.Command = slices.Concat(prefix,
		[]string{clustertest.Router(t), "--cluster", cluster, "--addr", router.Addr, "--admin-addr", ""})
	must(t, router.Start(stepContext(t)))
	t.Cleanup(func() { must(t, router.Close()) })
	return router
}

// checkBlockedReaders wakes all clients with one large entry in a stream.
func (c *crowd) checkBlockedReaders() {
	var members []*member
	for i, conn := range c.clients {
		members = append(members, c.join(call{"XREAD BLOCK 0 STREAMS {stream}late 0", alone}, i, conn))
	}
	members[0].wake = [][]string{{"COPY", "stream", "{stream}late"}}
	for _, got := range c.play(members, c.stall) {
		if got.bytes < len(c.big) {
			c.t.Errorf("a blocked reader received %q, want the entry", got.start)
		}
	}
}

// checkFastReaderBesideSlowOnes lets 40 clients fetch the large string at 50 kB per second, which
// never counts as stalled. A client that reads quickly must not have to wait for them.
func checkFastReaderBesideSlowOnes(t *testing.T, addr, value string) {
	fast := resptest.Dial(t, addr)
	fast.Want(value, "GET string")
	var readers sync.WaitGroup
	defer readers.Wait()
	for range 40 {
		slow := resptest.Dial(t, addr)
		defer slow.Close()
		slow.SendRaw(strings.Repeat("GET string\r\n", 4))
		readers.Go(func() {
			for piece := make([]byte, 5000); timeutil.Sleep(t.Context(), 100*time.Millisecond); {
				if _, err := slow.Read(piece); err != nil {
					return
				}
			}
		})
	}
	time.Sleep(4 * time.Second)
	fast.Timeout = 10 * time.Second
	for range 3 {
		fast.Want(value, "GET string")
	}
}
