//go:build integration || long

package app_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests how a router, the proxy in front of a cluster, handles commands whose keys are in
// different partitions (shards). Such a write must go to the coordinator, the part of the cluster
// that executes writes atomically across partitions. The router addresses the coordinator by
// setting the wire.CommandAcross flag.
//
// startRouter(t, f, changes...) starts a router, with optional changes to its settings, in front of
// f, an in-memory fake cluster with 16 partitions. If the flag is needed but missing, the fake
// replies NEEDS_COORDINATOR and increments f.redirects. It treats crossPartitionScript as a script
// that accesses an undeclared key in another partition. On a connection from dial, c.Want(reply,
// command) sends a command and checks its reply, where "+" marks a status and "-" an error.

// The router forwards a multi-key command as a single request. Only a write that spans partitions
// is addressed to the coordinator; reads and single-partition writes are not.
func TestMultiKeyCommands_OnlyCrossPartitionWritesUseCoordinator(t *testing.T) {
	f := newFakeProxyClient(t)
	c := startRouter(t, f).dial()
	// keyIn(p, i) returns the i-th test key in partition p.
	a := f.keyIn(3, 0)
	b := f.keyIn(5, 0)
	samePartitionAsA := f.keyIn(3, 1)
	c.Want("+OK", fmt.Sprintf("MSET %s 1 %s 2", a, b))
	c.Want([]any{"2", "1"}, fmt.Sprintf("MGET %s %s", b, a))
	c.Want(1, fmt.Sprintf("DEL %s %s", a, samePartitionAsA))
	f.mu.Lock()
	defer f.mu.Unlock()
	var viaCoordinator []bool
	for _, req := range f.requests {
		viaCoordinator = append(viaCoordinator, req.OpFlags&wire.CommandAcross != 0)
	}
	// Of MSET, MGET and DEL, only MSET needs the coordinator, and the router must know that without
	// being redirected.
	if got := fmt.Sprint(viaCoordinator, f.redirects.Load()); got != "[true false false] 0" {
		t.Errorf("coordinator flags and redirect count = %s, want [true false false] 0", got)
	}
}

// When a partition is split in two, keys that used to be together can end up apart before the
// router knows. Here staleSlots makes the router believe that there is a single partition. Its
// first attempt at the write is therefore redirected, and the retry goes to the coordinator.
func TestMultiKeyCommands_GoToTheCoordinatorIfASplitHasSeparatedTheirKeys(t *testing.T) {
	f := newFakeProxyClient(t)
	f.staleSlots = ring.Even(1)
	c := startRouter(t, f).dial()
	c.Want("+OK", "MSET a 1 b 2 foo 3")
	c.Want([]any{"1", "2", "3"}, "MGET a b foo")
	if n := f.redirects.Load(); n != 1 {
		t.Errorf("got %d redirects to the coordinator, want 1", n)
	}
}

// A pipeline mixes single-partition scripts with scripts that turn out to need the coordinator,
// while some replies are lost. Every script must run exactly once and in order, and the router must
// remember which script needs the coordinator.
func TestScripts_KeepTheirOrderAndRunOnceIfSomeNeedTheCoordinator(t *testing.T) {
	f := newFakeProxyClient(t)
	var attempts atomic.Int64
	// Lose every seventh reply.
	f.dropReply = func() bool { return attempts.Add(1)%7 == 0 }
	c := startRouter(t, f).dial()
	// The fake executes any script by appending its argument to its key and returning the new
	// length, so the final value records the execution order.
	var lines []string
	var want strings.Builder
	for i := range 60 {
		script := "return(1)"
		// Alternate between five ordinary scripts and five that need the coordinator.
		if i%10 > 4 {
			script = crossPartitionScript
		}
		lines = append(lines, fmt.Sprintf("EVAL %s 1 k %d", script, i%10))
		want.WriteString(strconv.Itoa(i % 10))
	}
	c.SendAll(lines...)
	for i := range lines {
		if got := c.Next(); got != strconv.Itoa(i+1) {
			t.Fatalf("reply to script %d = %s, want %d", i, got, i+1)
		}
	}
	c.Want(want.String(), "GET k")
	// The router has learned which script needs the coordinator, so another call must go there
	// directly.
	before := f.redirects.Load()
	c.Want(1, "EVAL "+crossPartitionScript+" 1 other x")
	if before == 0 || f.redirects.Load() != before {
		t.Errorf("got %d redirects during the pipeline and %d afterward for the same script, want at least 1 and 0",
			before, f.redirects.Load()-before)
	}
}
