//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests nodes that return to a cluster of real server processes after losing their data
// or their membership. Wipe deletes a node's data directory, Drain moves its replicas to other
// nodes, and Remove ends its membership. Removal must be forced if the node is dead or still has
// replicas.
//
// mustPut retries a write until it succeeds, and awaitValue waits until a node's own replica has a
// value.

// A node that has lost its data directory no longer remembers its Raft votes, so reusing its ID
// could let it vote twice. It must join as a new member and then receive the data again.
func TestMembers_WipedNodeRejoinsOnlyWithANewID(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	n := c.Node(3)
	oldID, err := n.ID()
	if err != nil {
		t.Fatal(err)
	}
	mustPut(t, cl, "k", "before")
	n.Kill()
	if err := n.Wipe(); err != nil {
		t.Fatal(err)
	}
	mustPut(t, cl, "k", "meanwhile")
	// The cluster rejects the wiped node for as long as it believes that a live member still uses
	// the same address.
	err = clustertest.Poll(waitCtx(t), func() error { return n.Start(waitCtx(t)) })
	if err != nil {
		t.Fatal(err)
	}
	newID, err := n.ID()
	if err != nil || newID == oldID {
		t.Fatalf("ID() = %s, %v; want a new ID, because the wiped node has lost the record of its votes", newID, err)
	}
	err = clustertest.Poll(waitCtx(t), func() error {
		return c.Command(waitCtx(t), wire.AdminRequest{Op: wire.AdminRemove, Node: oldID, Force: true}, nil)
	})
	if err != nil {
		t.Fatalf("removing the node's old ID: %v", err)
	}
	if err := c.WaitSettled(waitCtx(t)); err != nil {
		t.Error(err)
	}
	awaitValue(t, n, "k", "meanwhile")
}

// A removed node is started again with its old data directory. It must neither cause elections nor
// become a member again.
func TestMembers_RemovedNodeThatReturnsCausesNoElections(t *testing.T) {
	t.Parallel()
	options := threeNodes
	options.Nodes = 4
	c := clustertest.Start(t, options)
	cl := c.Client(t)
	n := c.Node(4)
	for _, err := range []error{c.Drain(waitCtx(t), n), c.Remove(waitCtx(t), n, false)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	n.Kill()
	// checkNoDisruption runs the function and compares the Raft terms before and after. It makes up
	// to five attempts, because a busy machine can also cause an election.
	checkNoDisruption(t, c, n, func() {
		n.Kill() // still running from the previous attempt, if any
		if err := n.Launch(); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			mustPut(t, cl, "k", "while it is back")
			sleep(t, 200*time.Millisecond)
		}
	})
	s, err := c.Status(waitCtx(t))
	if err != nil {
		t.Fatal(err)
	}
	id, err := n.ID()
	if err != nil {
		t.Fatal(err)
	}
	for _, member := range s.Nodes {
		if member.ID == id && member.State != wire.NodeRemoved {
			t.Errorf("the removed node is in state %s, want it to stay removed", member.State)
		}
	}
	n.Kill() // it may also have exited on its own
}
