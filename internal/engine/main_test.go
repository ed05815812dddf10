package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Every goroutine that a test of this package starts has ended with it.
func TestMain(m *testing.M) {
	suite.Overlap(8)
	suite.CollectLessOften()
	goleak.VerifyTestMain(m)
}

// onPolicies runs a test under each fsync policy, and checks that it leaves no client blocked.
func onPolicies(t *testing.T, test func(t *testing.T, h *harness.Harness)) {
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, o)
			test(t, h)
			h.AwaitBlocked(0)
		})
	}
}

// exec runs commands in a transaction, and returns the reply to EXEC.
func exec(c *harness.Conn, commands ...string) string {
	c.T.Helper()
	c.SendAll(slices.Concat([]string{"MULTI"}, commands, []string{"EXEC"})...)
	c.WantNext("+OK")
	for range commands {
		c.WantNext("+QUEUED")
	}
	return c.Receive()
}

// connectWithRights returns a connection of a new user with these ACL rules.
func connectWithRights(h *harness.Harness, rules string) *harness.Conn {
	c := h.Connect()
	c.Want("+OK", "ACL SETUSER restricted on nopass "+rules)
	c.Want("+OK", "AUTH restricted any")
	return c
}

// library returns the source of a library with one function.
func library(name, function, body string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function(KEYS) %s end)", name, function, body)
}

// subscribeToAll returns a client that has subscribed to all channels.
func subscribeToAll(h *harness.Harness) *harness.Conn {
	c := h.Connect()
	c.Want([]any{"psubscribe", "*", 1}, "PSUBSCRIBE *")
	return c
}

type message struct{ channel, payload string }

// takeMessages returns all that a client of subscribeToAll has received, up to a marker that publisher sends.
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

// newCluster opens three nodes that run Raft.
func newCluster(t *testing.T) [3]*harness.Harness {
	return harness.Cluster(t, harness.Options{Policy: wal.EverySec}, nil)
}

// leaderOf returns the leader of a partition. That of partition 0 is the coordinator of transactions.
func leaderOf(nodes [3]*harness.Harness, partition int) *harness.Harness {
	for _, h := range nodes {
		if set := h.Node.PartitionSet(); set.Reader.Leads(set.Partitions()[partition]) {
			return h
		}
	}
	nodes[0].T.Fatalf("partition %d has no leader", partition)
	return nil
}
