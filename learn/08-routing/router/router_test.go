package router

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/07-ring/placement"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade Router.Do, the exercise of step 8, so their failure messages include advice for
// the student.
//
// Do tries the nodes that store a key in turn, until one of them executes the request (OK or
// NotFound). Refused means that the request was not executed, so it is always safe to retry.
// Unknown means that it may have been executed, so only a Get may be retried. The router remembers
// which node to try first for the next request.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) { hang.Main(m) }

type storeFunc func(protocol.Request) protocol.Reply

func (f storeFunc) Do(request protocol.Request) protocol.Reply { return f(request) }

// statusName returns a readable name for status.
func statusName(status protocol.Status) string {
	return strings.TrimSuffix(protocol.Reply{Status: status}.String(), ": ")
}

// newRouter returns a router for three fake nodes, with a one-second timeout. Each node replies
// with the status that statusOf returns for it, and with its own name as the value.
func newRouter(t *testing.T, replicas int, statusOf func(node string) protocol.Status) *Router {
	m, err := placement.New([]string{"A", "B", "C"}, 16, replicas)
	if err != nil {
		t.Fatal(err)
	}
	attempts := 0
	connect := func(node string) protocol.Store {
		return storeFunc(func(protocol.Request) protocol.Reply {
			attempts++
			if attempts > 1000 {
				t.Fatal("the router made more than 1000 attempts.\nSleep for retryPause, and stop after r.timeout.")
			}
			return protocol.Reply{Status: statusOf(node), Value: node}
		})
	}
	return New(m, connect, time.Second)
}

func TestRouter_SendsEachKeyToItsNode(t *testing.T) {
	r := newRouter(t, 1, func(string) protocol.Status { return protocol.OK })
	for i := range 50 {
		key := fmt.Sprint("key", i)
		want := r.placement.Nodes(r.placement.Partition(key))[0]
		if reply := r.Do(protocol.Request{Op: protocol.Get, Key: key}); reply.Value != want {
			t.Fatalf("%s belongs to node %s, but Do returned: %v.\n"+
				"Pass the request to a node of r.routes[r.placement.Partition(request.Key)].", key, want, reply)
		}
	}
}

// Each case fixes the status that each of the three nodes returns, and sends the same request
// twice. The nodes that store the key "sky" are numbered 0, 1 and 2, so "0 1 | 1" means that the
// first request must try nodes 0 and 1, and the second only node 1. The clock is simulated.
func TestRouter_RetriesOnlyWhenItIsSafe(t *testing.T) {
	const ok, notFound, refused, unknown = protocol.OK, protocol.NotFound, protocol.Refused, protocol.Unknown
	for _, c := range []struct {
		op      protocol.Op
		answers [3]protocol.Status
		want    string // the nodes that two consecutive requests should try
		advice  string
	}{
		{protocol.Get, [3]protocol.Status{notFound, ok, ok}, "0 | 0", "NotFound is a final result. Use " +
			"reply.Executed."},
		{protocol.Put, [3]protocol.Status{refused, refused, ok}, "0 1 2 | 2",
			"After Refused, try the next node. Store the node that works in route.preferred, and start there."},
		{
			protocol.Delete, [3]protocol.Status{refused, notFound, ok}, "0 1 | 1",
			"A node that returns NotFound is working, too.",
		},
		{protocol.Get, [3]protocol.Status{unknown, ok, ok}, "0 1 | 1", "It is safe to retry a Get after Unknown."},
		{protocol.Put, [3]protocol.Status{unknown, ok, ok}, "0 | 1",
			"Never retry a write after Unknown. When you give up, make the next node the preferred one."},
		{protocol.Delete, [3]protocol.Status{refused, unknown, ok}, "0 1 | 2", "A Delete is a write, too."},
		{protocol.Get, [3]protocol.Status{protocol.Invalid, ok, ok}, "0 | 1", "Give up after Invalid."},
	} {
		synctest.Test(t, func(t *testing.T) {
			var nodes, reached []string
			var last protocol.Status
			r := newRouter(t, 3, func(node string) protocol.Status {
				i := slices.Index(nodes, node)
				reached = append(reached, fmt.Sprint(i))
				last = c.answers[i]
				return last
			})
			nodes = r.placement.Nodes(r.placement.Partition("sky"))
			request := protocol.Request{Op: c.op, Key: "sky"}
			reply := r.Do(request)
			if reply.Status != last {
				t.Fatalf("Do returned: %v.\nReturn the reply from the last node that you tried.", reply)
			}
			reached = append(reached, "|")
			r.Do(request)
			if got := strings.Join(reached, " "); got != c.want {
				t.Fatalf("node 0 returns %q, node 1 returns %q, and node 2 returns %q. Do was called twice "+
					"with %v.\nIt tried these nodes (first call | second call): %.40s; want %s.\n%s",
					statusName(c.answers[0]), statusName(c.answers[1]), statusName(c.answers[2]),
					request, got, c.want, c.advice)
			}
		})
	}
}

func TestRouter_WrapsAroundAfterTheLastNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leader string
		r := newRouter(t, 3, func(node string) protocol.Status {
			if node == leader {
				return protocol.OK
			}
			return protocol.Refused
		})
		nodes := r.placement.Nodes(r.placement.Partition("sky"))
		// Move the leader between requests. Going from node 2 to node 0 or 1 requires wrapping
		// around.
		for _, i := range []int{2, 0, 2, 1} {
			leader = nodes[i]
			if reply := r.Do(protocol.Request{Op: protocol.Put, Key: "sky"}); reply.Status != protocol.OK {
				t.Fatalf("only node %d is working, and Do returned: %v.\nAfter the last node comes the first.",
					i, reply)
			}
		}
		start := time.Now()
		r.Do(protocol.Request{Op: protocol.Put, Key: "sky"})
		if took := time.Since(start); took > 0 {
			t.Fatalf("the first attempt succeeded, but Do took %v.\nSleep only between two attempts.", took)
		}
	})
}

func TestRouter_KeepsTryingUntilItsTimeout(t *testing.T) {
	for _, c := range []struct {
		op     protocol.Op
		answer protocol.Status
		delay  time.Duration // simulated time that each reply takes
	}{
		{protocol.Put, protocol.Refused, 0},
		{protocol.Get, protocol.Unknown, 0},
		{protocol.Put, protocol.Refused, 300 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRouter(t, 3, func(string) protocol.Status {
				time.Sleep(c.delay)
				return c.answer
			})
			start := time.Now()
			reply := r.Do(protocol.Request{Op: c.op, Key: "sky"})
			// The deadline is checked only between attempts, so allow for one more reply and the
			// pauses around it.
			if took := time.Since(start); reply.Status != c.answer || (took-r.timeout).Abs() > c.delay+2*retryPause {
				t.Fatalf("all nodes return %q after %v, and Do returned after %v: %v.\n"+
					"Elections take time, so keep cycling through the nodes until the clock shows that "+
					"r.timeout has elapsed.",
					statusName(c.answer), c.delay, took, reply)
			}
		})
	}
}
