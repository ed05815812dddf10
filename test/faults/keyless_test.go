//go:build unix && (integration || long)

package faults

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests retries of commands that name no key, such as FLUSHALL, and therefore affect all
// partitions (shards with their own Raft groups) or all nodes. The nodes are real server processes,
// and a router is a proxy in front of them that retries after a failover.
//
// Node.Ask sends one request in VegaDB's binary protocol (package wire) and never retries. A
// request may carry a session ID and a sequence number, by which the cluster recognizes a retry of
// a write that it has already applied.

// Commands without keys are in flight through a router when the leader of partition 0 is killed.
// They must succeed after the failover.
func TestFailover_OnlyDelaysCommandsWithoutKeys(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Nodes: 3})
	router := startRouter(t, c)
	if err := c.WaitSettled(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	leader, err := c.Leader(waitCtx(t), 0)
	if err != nil {
		t.Fatal(err)
	}
	commands := []string{"FLUSHALL", "FLUSHDB", "SWAPDB 1 2", "SCRIPT LOAD return"}
	var clients []*resptest.Client
	for range commands {
		clients = append(clients, resptest.Dial(t, router.Addr(), "FLUSHDB"))
	}
	// Pause the leader, so that the commands reach its socket but are never executed.
	if err := leader.Pause(); err != nil {
		t.Fatal(err)
	}
	for i, command := range commands {
		clients[i].Timeout = 2 * waitLimit
		clients[i].Send(command)
	}
	sleep(t, 200*time.Millisecond)
	leader.Kill()
	for i, command := range commands {
		if reply := clients[i].Receive(); resptest.Lost(reply) || reply[0] == '-' {
			t.Errorf("%s returned %q, want a successful reply", command, reply)
		}
	}
}

// A flush that is retried with the same session and sequence number must not delete keys written
// after the first attempt, even if the retry goes to another node or follows a restart.
func TestFlush_RetryDeletesNoNewerKeys(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := clustertest.Start(t, clustertest.Options{Nodes: nodes, Partitions: 4, Standalone: nodes == 1})
			db := c.Client(t)
			request := wire.Request{Op: wire.OpFlush, Flags: wire.FlagSession, Sequence: 1}
			// A session ID begins with its creation time.
			binary.BigEndian.PutUint64(request.Session[:], uint64(time.Now().UnixMilli()))
			// flush sends the request to a node and checks that wantKeys keys remain.
			flush := func(at *clustertest.Node, wantKeys int64) {
				t.Helper()
				ctx := waitCtx(t)
				err := clustertest.Poll(ctx, func() error {
					reply, err := at.Ask(ctx, request)
					if err != nil {
						return err
					}
					return reply.Err()
				})
				if err != nil {
					t.Fatal(err)
				}
				if keys, err := db.Count(ctx); err != nil || keys != wantKeys {
					t.Fatalf("after the flush at %s, Count() = %d, %v, want %d", at, keys, err, wantKeys)
				}
			}
			first := c.Nodes()[0]
			mustPut(t, db, "old", "value")
			flush(first, 0)
			const newer = 20 // enough to reach every partition
			for i := range newer {
				mustPut(t, db, fmt.Sprint("key-", i), "value")
			}
			flush(c.Nodes()[nodes-1], newer)
			first.Kill()
			if err := first.Start(waitCtx(t)); err != nil {
				t.Fatal(err)
			}
			flush(first, newer)
			// A new sequence number makes it a new flush, which must delete the keys.
			request.Sequence++
			flush(first, 0)
		})
	}
}

// CommandRetry tells a node that an earlier attempt of a broadcast command may already have run.
// The node must run the command only if it is idempotent, and otherwise reply with Unsupported.
func TestBroadcast_RetryRunsOnlyIfHarmless(t *testing.T) {
	t.Parallel()
	node := clustertest.Start(t, clustertest.Options{Nodes: 1}).Nodes()[0]
	for _, test := range []struct {
		args [][]byte
		want wire.Status
	}{
		{resp.Args("script", "load", "return"), wire.OK},
		{resp.Args("script", "exists", "abc"), wire.OK},
		{resp.Args("pubsub", "numpat"), wire.OK},
		{resp.Args("script", "flush"), wire.Unsupported},
		{resp.Args("client", "kill", "type", "pubsub"), wire.Unsupported},
	} {
		retry := wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandToAll | wire.CommandRetry}
		// The 2 selects RESP2 for the reply.
		retry.Body = wire.AppendCommand(nil, 2, test.args)
		if reply, err := node.Ask(waitCtx(t), retry); err != nil || reply.Status != test.want {
			t.Errorf("retrying %s returned %s, %v; want %s", test.args, reply.Status, err, test.want)
		}
	}
}
