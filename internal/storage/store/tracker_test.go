package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// These tests cover Tracker, which records the keys that change in a table, so that derived data
// such as a search index can be kept up to date. Cut(pin, tracker) returns the keys recorded since
// the previous call, and that moment is called the cut. If pin is true, Read continues to return
// each value as of the cut despite later writes. A tracker that may have missed a change reports
// that it is broken. Writers find the trackers for a key in a trie of their prefixes, to which one
// tracker adds at most maxTrieNodes nodes.

func wantAll([]byte) bool { return true }

// setField writes one field of a hash.
func setField(t *Table, key, value string, m Meta) {
	h := t.Hash([]byte(key))
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var e Entry
	var c Collection
	c.Open(s, h, []byte(key), KindHash, s.Find(h, []byte(key), &e) && e.Kind == KindHash)
	c.Set([]byte("f"), []byte(value))
	c.Close(m)
}

func setString(t *Table, key []byte) {
	h := t.Hash(key)
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	s.Put(h, key, key, Meta{})
}

func TestTracker_RecordsOnlyItsPrefixesAndKind(t *testing.T) {
	table := New(Options{})
	defer table.Close()
	// This prefix is too long to be stored entirely in the trie of prefixes.
	long := strings.Repeat("p", 2*maxTrieNodes)
	tracker := table.Track(TrackOptions{Prefixes: []string{"doc:", long}, Kind: KindHash, Wanted: wantAll})
	defer tracker.Stop()
	// The steps run in order, and want lists the keys that Cut must return after each. A key is
	// recorded if it has a tracked prefix and is a hash before or after the write.
	for _, step := range []struct {
		name  string
		write func()
		want  []string
	}{
		{"another prefix", func() { setField(table, "doc", "1", Meta{}) }, nil},
		{"a string", func() { setString(table, []byte("doc:s")) }, nil},
		{"replacing a string with a hash", func() { setField(table, "doc:s", "1", Meta{}) }, []string{"doc:s"}},
		{"an in-place write", func() { setField(table, "doc:s", "2", Meta{}) }, []string{"doc:s"}},
		{"replacing a hash with a string", func() { setString(table, []byte("doc:s")) }, []string{"doc:s"}},
		{"a long prefix", func() { setField(table, long, "1", Meta{ExpireAt: 5}) }, []string{long}},
		{"expiry", func() { table.SetTime(10); table.Sweep(10, 1000) }, []string{long}},
	} {
		step.write()
		if got := Cut(false, tracker); !slices.Equal(got, step.want) {
			t.Errorf("%s: Cut = %q, want %q", step.name, got, step.want)
		}
	}
}

func TestTracker_EmptyPrefixMatchesEveryKeyUntilItIsStopped(t *testing.T) {
	table := New(Options{})
	defer table.Close()
	narrow := table.Track(TrackOptions{Prefixes: []string{"z"}, Kind: KindHash, Wanted: wantAll})
	defer narrow.Stop()
	wide := table.Track(TrackOptions{Prefixes: []string{""}, Kind: KindHash, Wanted: wantAll})
	keys := []string{"", "0", "a", "z", "\xf0"}
	for _, key := range keys {
		setField(table, key, "1", Meta{})
	}
	if got := slices.Sorted(slices.Values(Cut(false, wide))); !slices.Equal(got, keys) {
		t.Errorf("Cut = %q, want %q", got, keys)
	}
	wide.Stop()
	if trie := table.stripes[0].trackers; trie.mayMatch([]byte("a")) || !trie.mayMatch([]byte("z")) {
		t.Error("after Stop, the trie should match only keys that start with z")
	}
}

func (n *prefixNode) size() int {
	size := 1
	for _, child := range n.children {
		size += child.size()
	}
	return size
}

// Track and Stop lock the whole table, so the amount of work that they do must not depend on other
// trackers or on the length of the prefixes.
func TestTracker_ChangesOnlyAFewNodesOfTheTrie(t *testing.T) {
	table := New(Options{})
	defer table.Close()
	existing := table.Track(TrackOptions{Prefixes: []string{"1:"}, Kind: KindHash, Wanted: wantAll})
	root := table.stripes[0].trackers
	before := root.size()
	var prefixes []string
	for i := range 40 {
		prefixes = append(prefixes, fmt.Sprint(i, ":", strings.Repeat("p", 100)))
	}
	large := table.Track(TrackOptions{Prefixes: prefixes, Kind: KindHash, Wanted: wantAll})
	if added := root.size() - before; added < 1 || added > maxTrieNodes {
		t.Errorf("Track added %d nodes to the trie, want 1 to %d", added, maxTrieNodes)
	}
	setField(table, prefixes[7], "1", Meta{})
	if got := Cut(false, large); !slices.Equal(got, prefixes[7:8]) {
		t.Errorf("Cut = %q, want %q", got, prefixes[7:8])
	}
	large.Stop()
	large.Stop()
	setField(table, "1:a", "1", Meta{})
	// Stopping the large tracker, even twice, must remove its nodes and leave the other tracker
	// working.
	if root.size() != before || existing.Pending() != 1 {
		t.Errorf("after Stop, the trie has %d nodes and the other tracker has %d pending keys, want %d and 1",
			root.size(), existing.Pending(), before)
	}
	existing.Stop()
	if table.stripes[0].trackers != nil {
		t.Error("the trie is not nil after all trackers were stopped")
	}
}

func TestTracker_BreaksWhenItMissesChanges(t *testing.T) {
	locked := func(change func(*Table)) func(*Table) {
		return func(table *Table) {
			table.LockAll()
			defer table.UnlockAll()
			change(table)
		}
	}
	for _, c := range []struct {
		name   string
		change func(*Table)
		want   bool
	}{
		{"flushing all databases", (*Table).Clear, true},
		{"flushing its database", locked(func(t *Table) { t.ClearDatabaseLocked(0) }), true},
		{"flushing another database", locked(func(t *Table) { t.ClearDatabaseLocked(1) }), false},
		{"swapping its database", locked(func(t *Table) { t.SwapLocked(1, 0, 9) }), true},
		{"swapping other databases", locked(func(t *Table) { t.SwapLocked(1, 2, 9) }), false},
		{"changing too many keys", func(t *Table) {
			for i := range 100 {
				setField(t, fmt.Sprint(i), "1", Meta{})
			}
		}, true},
	} {
		table := New(Options{})
		setField(table, "a", "1", Meta{})
		setString(table, database.AppendKey(nil, 1, []byte("a")))
		// Track every hash in database 0. MaxBytes is too small to record 100 changed keys.
		tracker := table.Track(TrackOptions{Prefixes: []string{""}, Kind: KindHash, Wanted: wantAll, MaxBytes: 1000})
		c.change(table)
		if tracker.Broken() != c.want {
			t.Errorf("after %s, Broken() = %t, want %t", c.name, tracker.Broken(), c.want)
		}
		tracker.Stop()
		table.Close()
	}
}

// BenchmarkPut_BesideTrackers measures the overhead that trackers add to a write that matches none
// of them.
func BenchmarkPut_BesideTrackers(b *testing.B) {
	for _, trackers := range []int{0, 20} {
		b.Run(fmt.Sprint(trackers), func(b *testing.B) {
			table := New(Options{})
			defer table.Close()
			for i := range trackers {
				table.Track(TrackOptions{Prefixes: []string{fmt.Sprintf("key:%d:", i)}, Kind: KindHash, Wanted: wantAll})
			}
			key := []byte("key:other")
			b.ReportAllocs()
			for b.Loop() {
				setString(table, key)
			}
		})
	}
}
