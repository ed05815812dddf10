//go:build integration || long

package client_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// readChanges reads the next n changes from w. It formats each one as "TYPE KEY VALUE", followed by
// " was PREVIOUS" if the key had a previous value.
func readChanges(t *testing.T, w *Watcher, n int) (all []string) {
	t.Helper()
	if n == 0 {
		return nil
	}
	for c, err := range w.Changes(t.Context()) {
		must(t, err)
		text := fmt.Sprintf("%v %s %s", c.Type, c.Key, c.Value)
		if c.Previous.Found {
			text += fmt.Sprintf(" was %s", c.Previous.Value)
		}
		if all = append(all, text); len(all) == n {
			return all
		}
	}
	return all
}

// expectChanges checks that the next changes from w are want, in the format of readChanges.
func expectChanges(t *testing.T, w *Watcher, want ...string) {
	t.Helper()
	if got := readChanges(t, w, len(want)); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("changes = %q, want %q", got, want)
	}
}

// A watch on one key reports each type of change in order and can be resumed from its position.
// Resuming from a position whose changes are not available fails with ErrCompacted.
func TestWatcher_SeesEveryChangeOnce(t *testing.T) {
	c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: []string{vegadbtest.Start(t).Addr()}})
	must(t, err)
	defer c.Close()
	ctx := t.Context()
	_, err = c.Put(ctx, "k", []byte("before"))
	must(t, err)
	w, err := c.Watch(ctx, "k")
	must(t, err)
	// Modify, delete and recreate the key, and let it expire. The write to "other" must not be
	// reported.
	version, err := c.Put(ctx, "k", []byte("1"))
	must(t, err)
	_, err = c.Put(ctx, "other", nil)
	must(t, err)
	_, err = c.Increment(ctx, "k", 1)
	must(t, err)
	_, err = c.Delete(ctx, "k")
	must(t, err)
	_, err = c.Put(ctx, "k", []byte("3"), WithTTL(20*time.Millisecond))
	must(t, err)
	expectChanges(t, w, "modified k 1 was before")
	// A position has the form version@timeline, and identifies the last change that was read.
	if w.Position() != fmt.Sprint(version, "@00000001") {
		t.Errorf("Position() = %s, want the position of version %d", w.Position(), version)
	}
	expectChanges(t, w, "modified k 2 was 1", "deleted k  was 2")
	// A new watch that resumes from that position must continue with the next change.
	w, err = c.Watch(ctx, "k", After(w.Position()))
	must(t, err)
	expectChanges(t, w, "created k 3", "expired k  was 3")
	// A flush is reported as one change with no key or value.
	must(t, c.Flush(ctx))
	expectChanges(t, w, "cleared  ")
	// This key was not being watched at version 3, so its changes since then are not available.
	w, err = c.Watch(ctx, "never watched", After("3"))
	must(t, err)
	for _, err := range w.Changes(ctx) {
		if !errors.Is(err, ErrCompacted) {
			t.Errorf("Changes() yielded %v, want ErrCompacted", err)
		}
	}
}

// A prefix watch must deliver every change in every partition, in order for each key, even though a
// node stops halfway through. The test runs once directly against the nodes and once through a
// router.
func TestWatcher_PrefixWatchCoversAllPartitions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3)
		proxied := vegadbtest.StartCluster(t, 3)
		for name, test := range map[string]struct {
			cluster   *vegadb.DevCluster
			addresses []string
			// stops is the index of the node that is stopped halfway through.
			stops int
		}{
			"nodes":  {cluster, cluster.Addrs(), 0},
			"router": {proxied, []string{inprocess.StartRouter(t, proxied.Addrs()).Addr()}, 1},
		} {
			bubble.Step(t, name, func(t *testing.T) {
				c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: test.addresses})
				must(t, err)
				defer c.Close()
				w, err := c.WatchPrefix(t.Context(), "job:")
				must(t, err)
				const jobs, rounds = 10, 4
				for round := range rounds {
					for i := range jobs {
						_, err := c.Increment(t.Context(), fmt.Sprintf("job:%d", i), 1)
						must(t, err)
					}
					if round == 1 {
						must(t, test.cluster.Stop(t.Context(), test.stops))
					}
				}
				last := map[string]string{}
				n := 0
				for change, err := range w.Changes(t.Context()) {
					must(t, err)
					// Each change must start from the value of the one before it. A lost, repeated
					// or reordered change breaks this chain.
					if string(change.Previous.Value) != last[change.Key] {
						t.Errorf("key %s changed to %s with previous value %q, want previous value %q",
							change.Key, change.Value, change.Previous.Value, last[change.Key])
					}
					last[change.Key] = string(change.Value)
					if n++; n == jobs*rounds {
						break
					}
				}
				if len(last) != jobs || last["job:7"] != fmt.Sprint(rounds) {
					t.Errorf("final values = %v, want %d keys with value %d", last, jobs, rounds)
				}
				if _, err := c.WatchPrefix(t.Context(), "job:", After("17")); !errors.Is(err, ErrInvalidArgument) {
					t.Errorf("WatchPrefix() with a single-key position returned %v, want ErrInvalidArgument", err)
				}
			})
		}
	})
}

// A watcher must see changes from before a snapshot, between the snapshot and a restart, and after
// the restart.
func TestWatcher_ContinuesAfterARestart(t *testing.T) {
	dir := t.TempDir()
	address := "127.0.0.1:0"
	start := func() *vegadb.Node {
		node := vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.InMemory, cfg.DataDir, cfg.Addr = false, dir, address })
		address = node.Addr()
		return node
	}
	node := start()
	c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: []string{address}})
	must(t, err)
	defer c.Close()
	w, err := c.Watch(t.Context(), "k")
	must(t, err)
	put := func(value string) {
		_, err := c.Put(t.Context(), "k", []byte(value))
		must(t, err)
	}
	put("1")
	must(t, node.Snapshot(t.Context()))
	put("2")
	vegadbtest.Stop(t, node)
	start()
	put("3")
	expectChanges(t, w, "created k 1", "modified k 2 was 1", "modified k 3 was 2")
}

// The watcher reads nothing while 20 MiB is written to its key, which is more history than the
// server retains for it.
func TestWatcher_FailsAfterFallingBehind(t *testing.T) {
	c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: []string{vegadbtest.Start(t).Addr()}})
	must(t, err)
	defer c.Close()
	w, err := c.Watch(t.Context(), "k")
	must(t, err)
	for range 20 {
		_, err := c.Put(t.Context(), "k", make([]byte, 1<<20))
		must(t, err)
	}
	for _, err := range w.Changes(t.Context()) {
		if !errors.Is(err, ErrCompacted) {
			t.Errorf("Changes() after falling far behind yielded %v, want ErrCompacted", err)
		}
		break
	}
}

// The user may read only keys that start with "shop:". Watching a shorter prefix, such as "shop",
// must be denied because it also covers other keys.
func TestWatcher_RequiresPermissionForWholePrefix(t *testing.T) {
	hash, err := auth.HashIterations("secret", 10_000)
	must(t, err)
	file := filepath.Join(t.TempDir(), "users.acl")
	must(t, os.WriteFile(file, fmt.Appendf(nil, "user default off\nuser shop on %s #%s\n", authtest.Reader("shop:"), hash), 0o600))
	node := vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.UsersFile = file })
	c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: []string{node.Addr()}, Username: "shop", Password: "secret"})
	must(t, err)
	defer c.Close()
	for prefix, allowed := range map[string]bool{
		"shop:": true, "shop:cart:": true, "shop": false, "": false, "bank:": false,
	} {
		if _, err := c.WatchPrefix(t.Context(), prefix); (err == nil) != allowed ||
			(!allowed && !errors.Is(err, ErrPermission)) {
			t.Errorf("WatchPrefix(%q) returned %v, want allowed = %v", prefix, err, allowed)
		}
	}
}
