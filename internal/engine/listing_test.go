package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests the commands that list keys: KEYS, SCAN and RANDOMKEY. Each test starts an
// in-process node, whose keys are divided by hash slot among partitions, each with its own table.
// h.Preload(key, size) stores a string of that size directly in a table, bypassing the engine and
// the log. c.Want(reply, command...) runs a command and checks its reply.

func TestKeys_EmptyPatternMatchesTheEmptyKeyOnly(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("+OK", "SET a 1")
	c.Want([]any{}, "KEYS", "")
	c.Want([]any{"0", []any{}}, "SCAN 0 MATCH", "")
}

// The sizes lie on both sides of RANDOMKEY's sample, and of the point at which KEYS becomes a task.
func TestListings_ReachEveryKey(t *testing.T) {
	for _, partitions := range []int{1, 4} {
		h := harness.New(t, harness.Options{Settings: func(s *config.Server) { s.Partitions = partitions }})
		c := h.Connect()
		keys := 0
		for _, size := range []int{1, 16, 17, 100, 1500} {
			for ; keys < size; keys++ {
				h.Preload(fmt.Sprint("key:", keys), 1)
			}
			if got := strings.Count(c.Do("KEYS *"), "key:"); got != size {
				t.Errorf("with %d partitions, KEYS returned %d of %d keys", partitions, got, size)
			}
			seen := map[string]bool{}
			for draws := 0; len(seen) < min(size, 100); draws++ {
				if draws == 50_000 {
					t.Fatalf("with %d partitions, RANDOMKEY returned only %d of %d keys", partitions, len(seen), size)
				}
				seen[c.Do("RANDOMKEY")] = true
			}
		}
	}
}

// A SCAN that runs on the event loop must limit the number of key bytes that it matches per page.
// The limit has to apply across partitions, because with many partitions, none of them contains
// enough keys to fill a page.
func TestScan_ReturnsLongKeysInShortPages(t *testing.T) {
	const keys, length = 300, 50 << 10
	for _, partitions := range []int{1, 256} {
		h := harness.New(t, harness.Options{Settings: func(s *config.Server) { s.Partitions = partitions }})
		for i := range keys {
			h.Preload(fmt.Sprintf("%s%03d", strings.Repeat("a", length), i), 1)
		}
		c := h.Connect()
		cursor := "0"
		pages := 0
		for ; pages == 0 || cursor != "0"; pages++ {
			reply := c.Do("SCAN " + cursor + " MATCH a*a COUNT 1000")
			if strings.Contains(reply, "aaa") {
				t.Fatal("SCAN MATCH a*a returned a key that ends with a digit, want no keys")
			}
			cursor = resptest.Strings(reply)[0]
		}
		// The factor of 2 allows for pages that overshoot ScanPageBytes.
		if minPages := keys * length / (2 * request.ScanPageBytes); pages < minPages {
			t.Errorf("%d partitions: SCAN used %d pages for %d bytes of keys, want at least %d",
				partitions, pages, keys*length, minPages)
		}
	}
}

// A split moves the upper range of a partition's hash slots to a new partition. The old partition's
// table temporarily retains copies of the keys that have moved, and listings must not include them.
// The test simulates a split by replacing only the slot mapping, so that the key "moves" stays in
// the old table.
func TestScan_ListingsOmitKeysMovedByASplit(t *testing.T) {
	h, _ := harness.NewWithPeer(t, harness.Options{})
	h.Preload("stays", 1)
	h.Preload("moves", 1)
	c := h.Connect()
	before := h.Server.Slots.Load()
	moved := ring.Slot([]byte("moves"))
	// Split at the slot of "moves". The new partition gets the next unused number, before.Len().
	after, err := before.Split(moved, before.Len())
	if err != nil {
		t.Fatal(err)
	}
	if after.Of([]byte("stays")) == before.Len() {
		t.Fatal("invalid test setup: the split moves both keys, want it to move only one")
	}
	for command, want := range map[string]any{
		"KEYS *":            []any{"stays"},
		"SCAN 0 COUNT 1000": []any{"0", []any{"stays"}},
		"RANDOMKEY":         "stays",
	} {
		h.Server.Slots.Store(before)
		// Both key names end in "s", so this counts the keys in the reply.
		if got := c.Do(command); command != "RANDOMKEY" && strings.Count(got, "s\r\n") != 2 {
			t.Errorf("before the split, %s returned %q, want both keys", command, got)
		}
		h.Server.Slots.Store(after)
		c.Want(want, command)
	}
	h.Server.Slots.Store(before)
}

// Between a split's entry and the counting of the moved keys, the old partition's count is too
// high. A native COUNT must fail so that the client retries it, and DBSIZE must wait.
func TestCount_IsNotReportedUntilTheKeysMovedByASplitAreCounted(t *testing.T) {
	h, peer := harness.NewWithPeer(t, harness.Options{})
	peer.Change(func() { peer.HasLease = true })
	peer.AutoComplete(t, rand.New(rand.NewPCG(1, 1)))
	h.Preload(h.KeyIn(0), 1)
	// Apply the entry to a separate state machine, so that the node does not finish the split.
	parent := h.Engine.Present()[0]
	g := statemachine.NewGroup(types.Table(), 1, statemachine.State{})
	g.SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}))
	entry := command.AppendSplit(command.Begin(nil), command.Split{At: ring.Slots / 2, Into: 8})
	child := store.New(store.Options{})
	defer child.Close()
	if err := g.Apply(child, 1, 1, entry, nil); err != nil {
		t.Fatal(err)
	}
	split := parent.Splits.AfterApply(g, parent.Table, store.NewMemory(0), entry)
	split.View.Close()
	defer parent.Splits.EndSplit()

	native := h.ConnectNative()
	if reply := native.Call(wire.OpCount, 0, nil); reply.Status != wire.Busy {
		t.Errorf("COUNT returned %v before the moved keys were counted, want BUSY", reply.Status)
	}
	c := h.Connect()
	if early := c.Try("DBSIZE"); early != "" {
		t.Fatalf("DBSIZE returned %q before the moved keys were counted, want it to wait", early)
	}
	parent.Splits.CountMoved(split, child)
	c.Settle()
	resptest.Check(t, c.Take(), 1)
	harness.WantReply(t, "COUNT", native.Call(wire.OpCount, 0, nil), wire.OK, string(wire.AppendInt(nil, 1)))
}

func TestScan_RejectsCursorsBeyondJavaScriptIntegers(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	// The cursor is 2^53, one more than JavaScript's largest safe integer.
	c.Want("-ERR invalid cursor", "SCAN 9007199254740992")
}

func TestKeys_DoesNotBlockOtherClients(t *testing.T) {
	h := harness.New(t, harness.Options{})
	busy := h.Connect()
	other := h.Connect()
	for i := range 5000 {
		busy.Do(fmt.Sprintf("SET key-%d x", i))
	}
	busy.SendAll("KEYS *", "PING")
	if got := busy.Take(); got != "" {
		t.Errorf("KEYS returned %.40q synchronously, want it to run on a separate goroutine", got)
	}
	other.Want("+PONG", "PING")
	busy.WantNext(slices.Repeat([]any{"key-..."}, 5000), "+PONG")
}

// A proxy reads the pages of KEYS from one view, whatever happens to the keys between them. If it
// repeats a request, it must be told to start over rather than miss a page.
func TestScan_OfAViewShowsOnePointInTime(t *testing.T) {
	const keys = 500
	h := harness.New(t, harness.Options{Settings: func(s *config.Server) { s.Partitions = 4 }})
	c := h.Connect()
	for i := range keys {
		c.Do(fmt.Sprintf("SET old:%d v", i))
	}
	native := h.ConnectNative()
	read := func(cursor uint64) (page wire.ScanPage, body string) {
		const flags = wire.ScanKeysOnly | wire.ScanOneDatabase
		reply := native.Call(wire.OpScan, flags, wire.AppendScan(nil, cursor, 20, ""))
		if err := page.Decode(flags, reply.Body); err != nil {
			t.Fatalf("SCAN at cursor %#x returned %v: %v", cursor, reply.Status, err)
		}
		return page, string(reply.Body)
	}
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	var listed string
	var previous uint64
	for cursor := request.NewViewCursor(0); cursor != 0; {
		page, body := read(cursor)
		listed += body
		previous = cursor
		cursor = page.NextCursor
		for range 20 {
			c.Do(fmt.Sprintf("RENAME old:%d new:%[1]d", rng.IntN(keys)))
		}
	}
	if old, renamed := strings.Count(listed, "old:"), strings.Count(listed, "new:"); old != keys || renamed != 0 {
		t.Errorf("the view had %d old and %d new names, want %d and 0", old, renamed, keys)
	}
	if page, _ := read(previous); page.Len() != 0 || page.NextCursor != request.NewViewCursor(0) {
		t.Errorf("a used cursor returned %d keys and cursor %#x, want no keys and a new view", page.Len(), page.NextCursor)
	}
}
