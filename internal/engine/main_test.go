package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file contains TestMain and the helpers that the engine's black-box tests share. Those tests
// use package harness, which runs a node and its client sessions inside the test process.

// TestMain runs the tests and then verifies that they have not leaked any goroutines. The tests
// spend most of their time waiting, so it runs more of them in parallel than there may be cores.
// They also allocate heavily with a small heap, so it makes garbage collections less frequent.
func TestMain(m *testing.M) {
	suite.SetParallelism(8)
	suite.ReduceGCFrequency()
	goleak.VerifyTestMain(m)
}

// onPolicies runs test on an in-memory node and on nodes with the fsync policies always and
// everysec, because replies follow a different code path in each mode. It then checks that no
// clients are still blocked.
func onPolicies(t *testing.T, test func(t *testing.T, h *harness.Harness)) {
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, o)
			test(t, h)
			h.AwaitBlocked(0)
		})
	}
}

// exec runs commands in a MULTI/EXEC transaction and returns the reply to EXEC.
func exec(c *harness.Conn, commands ...string) string {
	c.T.Helper()
	c.SendAll(slices.Concat([]string{"MULTI"}, commands, []string{"EXEC"})...)
	c.WantNext("+OK")
	for range commands {
		c.WantNext("+QUEUED")
	}
	return c.Receive()
}

// connectWithRules creates a user with the given ACL rules, and returns a connection that is
// authenticated as that user.
func connectWithRules(h *harness.Harness, rules string) *harness.Conn {
	c := h.Connect()
	c.Want("+OK", "ACL SETUSER restricted on nopass "+rules)
	c.Want("+OK", "AUTH restricted any")
	return c
}

// library returns the source code of a function library that contains a single function.
func library(name, function, body string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function(KEYS) %s end)", name, function, body)
}

// subscribeToAll returns a connection that is subscribed to all channels.
func subscribeToAll(h *harness.Harness) *harness.Conn {
	c := h.Connect()
	c.Want([]any{"psubscribe", "*", 1}, "PSUBSCRIBE *")
	return c
}

// A message is a Pub/Sub message that a subscriber has received.
type message struct{ channel, payload string }

// takeMessages returns all messages that subscriber, a connection from subscribeToAll, has received
// so far. It uses publisher to send a final marker message, and reads up to that marker.
func takeMessages(subscriber, publisher *harness.Conn) (all []message) {
	publisher.Want(1, "PUBLISH end", "")
	for {
		reply := subscriber.Receive()
		resptest.Check(subscriber.T, reply, []any{"pmessage", "*", resptest.Any, resptest.Any})
		fields := resptest.Strings(reply)
		m := message{channel: fields[2], payload: fields[3]}
		if m.channel == "end" {
			return all
		}
		all = append(all, m)
	}
}

// newCluster starts a three-node Raft cluster.
func newCluster(t *testing.T) [3]*harness.Harness {
	return harness.Cluster(t, harness.Options{Policy: wal.EverySec}, nil)
}

// leaderOf returns the node that leads a partition. The leader of partition 0 is also the
// transaction coordinator.
func leaderOf(nodes [3]*harness.Harness, partition int) *harness.Harness {
	for _, h := range nodes {
		if set := h.Node.PartitionSet(); set.Reader.Leads(set.Partitions()[partition]) {
			return h
		}
	}
	nodes[0].T.Fatalf("partition %d has no leader", partition)
	return nil
}

// fillLarge executes command n times, substituting the numbers 0 to n-1 for its format verb.
func fillLarge(c *harness.Conn, command string, n int) {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, command+"\r\n", i)
	}
	c.Exchange(b.String())
}
