//go:build linux && memory

package memory

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/testports"
)

// The functions in this file are methods of row, a set of real servers that each run in a cgroup
// limited to r.cgroupBytes. They use these helpers:
//   - r.startWriters(ctx, t, n, false)() writes n bytes, or stops when the nodes are full.
//   - r.replace(t, n) writes n bytes, deleting old keys to free memory. "defer r.load(t)()" does
//     the same in the background until the event ends.
//   - r.settle waits until all nodes are ready and have caught up.
//   - A writer w lists the numbers of its stored keys in w.acknowledged. w.remove deletes a batch
//     of them, and w.expand builds a command by replacing K with a key's name.

// An event is something that makes full nodes need more memory, such as a snapshot or a split.
// row.run fills the nodes to their limit and then runs the events one after another. An event
// passes if no process exceeds its cgroup's limit and the nodes accept writes again afterward.
type event struct {
	name         string
	run          func(*row, *testing.T)
	needsCluster bool
}

var events = []event{
	{"snapshot", (*row).snapshot, false},
	{"backup", (*row).slowBackup, false},
	{"deletions", (*row).scatteredDeletions, false},
	{"expiry", (*row).massExpiry, false},
	{"restart", (*row).restart, false},
	{"follower", (*row).pauseFollower, true},
	{"scripts", (*row).largeScripts, false},
	{"clients", (*row).manyClients, false},
	{"router", (*row).router, true},
	{"index", (*row).newIndex, false},
	{"split", (*row).split, true},
	{"late-split", (*row).lateSplit, true},
	{"grow", (*row).grow, true},
}

// snapshot takes a snapshot under load. It also sends EXPIRE commands, which never wait for memory,
// yet force the snapshot to retain the old values of many keys.
func (r *row) snapshot(t *testing.T) {
	var expires [][]string
	w := r.writers[0]
	for _, key := range w.acknowledged[max(len(w.acknowledged)-5000, 0):] {
		expires = append(expires, w.expand("EXPIRE K 100000", key, 0))
	}
	defer r.load(t)()
	c := r.dial(t)
	c.Timeout = *stepTimeout
	c.Send("SAVE")
	// Give the snapshot time to start, so that the EXPIRE commands arrive while it is being
	// written.
	timeutil.Sleep(t.Context(), 50*time.Millisecond)
	r.dial(t).Pipeline(expires)
	if reply := c.Receive(); !resptest.Match(reply, "+OK") {
		t.Errorf("SAVE returned %q, want OK", reply)
	}
}

// router runs manyClients through a router that has its own cgroup.
func (r *row) router(t *testing.T) {
	r.startRouter(t)
	r.manyClients(t)
	r.replace(t, 8*mib)
}

// startRouter makes the row's clients use a new router until the test ends.
func (r *row) startRouter(t *testing.T) {
	nodeAddr := r.addr
	port := testports.Take(t, 2)
	r.addr = fmt.Sprint("127.0.0.1:", port)
	admin := fmt.Sprint("127.0.0.1:", port+1)
	command := []string{clustertest.Router(t), "--cluster", nodeAddr, "--addr", r.addr, "--admin-addr", admin}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	router, err := clustertest.StartProgram(slices.Concat(r.cgroupPrefix, command), nil, log)
	must(t, err)
	t.Cleanup(func() {
		router.Signal(syscall.SIGKILL)
		router.Wait()
		log.Close()
		r.addr = nodeAddr
	})
	must(t, clustertest.Poll(stepContext(t), func() error {
		_, err := clustertest.Fetch(t.Context(), admin+"/readyz")
		return err
	}))
}

// slowBackup takes a backup under load, with the client suspended for three quarters of the time.
func (r *row) slowBackup(t *testing.T) {
	program := clustertest.Client(t)
	backup := exec.CommandContext(stepContext(t), program,
		"--addr", r.Node(1).Addr, "backup", filepath.Join(t.TempDir(), "backup"))
	var output strings.Builder
	backup.Stderr = &output
	defer r.load(t)()
	must(t, backup.Start())
	defer timeutil.Every(400*time.Millisecond, func() {
		backup.Process.Signal(syscall.SIGSTOP)
		timeutil.Sleep(t.Context(), 300*time.Millisecond)
		backup.Process.Signal(syscall.SIGCONT)
	})()
	if err := backup.Wait(); err != nil {
		t.Fatalf("the backup failed: %v: %s", err, &output)
	}
}

// restart kills and restarts every node, so that each one must reload its data from disk.
func (r *row) restart(t *testing.T) {
	for _, n := range r.Nodes() {
		n.Kill()
		must(t, n.Launch())
	}
	r.settle(t)
}

// pauseFollower pauses a follower while more data is written than the leader's in-memory log
// retains.
func (r *row) pauseFollower(t *testing.T) {
	follower := r.follower(t)
	must(t, follower.Pause())
	r.replace(t, r.cgroupBytes/4)
	must(t, follower.Resume())
	r.replace(t, r.cgroupBytes/4)
}

// largeScripts runs scripts that allocate up to 64 MB each, either in Lua or in a key. The server
// may reject them, but it must reply.
func (r *row) largeScripts(t *testing.T) {
	scripts := []string{
		"local t = {} for i = 1, 10 * ARGV[1] do t[i] = ('x'):rep(1e5) .. i end return #t",
		"local t = {} for i = 1, 1e4 * ARGV[1] do t[i] = {i} end return #t",
		"redis.call('DEL', KEYS[1]) for i = 1, 10 * ARGV[1] do redis.call('RPUSH', KEYS[1], ('x'):rep(1e5)) end " +
			"return redis.call('DEL', KEYS[1])",
	}
	defer r.load(t)()
	var clients []*resptest.Client
	for _, script := range scripts {
		for _, megabytes := range []string{"4", "16", "64"} {
			c := r.dial(t)
			c.Send([]string{"EVAL", script, "1", "script:" + megabytes, megabytes})
			clients = append(clients, c)
		}
	}
	for _, c := range clients {
		if reply := c.Receive(); resptest.Lost(reply) {
			t.Errorf("a script got %s, want a reply", reply)
		}
	}
	r.dial(t).Want(resptest.AnyInt, "DEL script:4 script:16 script:64")
}

// manyClients connects 1,000 clients. Every tenth client requests about 8 MiB of replies and never
// reads them. The other clients must still be served.
func (r *row) manyClients(t *testing.T) {
	w := r.writers[0]
	last := len(w.acknowledged) - 1
	read := resptest.Command(w.expand(w.read, w.acknowledged[last], 0))
	w.acknowledged = w.acknowledged[:last] // so that the key is not deleted
	// Run the read once to measure its reply, and repeat it enough times for 8 MiB of replies, but
	// at most 4,000 times.
	unread := strings.Repeat(read, min(8*mib/len(r.dial(t).Do(resptest.Strings(read))), 4000))
	defer r.awaitDisconnect(t, "unread")
	defer r.load(t)()
	var readers []*resptest.Client
	for i := range 1000 {
		c := r.dial(t)
		defer c.Close()
		if i%10 == 0 {
			go c.SendRaw(resptest.Inline("CLIENT SETNAME unread") + unread)
		} else {
			readers = append(readers, c)
		}
	}
	for range 3 {
		for _, c := range readers {
			c.Send("EXISTS absent")
		}
		for _, c := range readers {
			if reply := c.Receive(); !resptest.Match(reply, 0) {
				t.Fatalf("EXISTS returned %q, want 0", reply)
			}
		}
		timeutil.Sleep(t.Context(), 300*time.Millisecond) // the allowance for unread replies grows with time
	}
}

// awaitDisconnect waits until the server has no client with the given name. The server still
// executes the remaining commands of a closed connection, so the connection's memory stays in use
// for a while. Until then, the server may close whichever client uses the most memory.
func (r *row) awaitDisconnect(t *testing.T, name string) {
	must(t, clustertest.Poll(stepContext(t), func() error {
		c := r.dial(t)
		defer c.Close()
		list := c.Do("CLIENT LIST")
		if !strings.HasPrefix(list, "$") || strings.Contains(list, "name="+name) {
			return fmt.Errorf("CLIENT LIST returned %.200q, want no client named %s", list, name)
		}
		return nil
	}))
}

// newIndex creates a search index on the hashes or JSON documents. For other types, building the
// index only scans the keys.
func (r *row) newIndex(t *testing.T) {
	create := "FT.CREATE index ON HASH SCHEMA 0 TEXT 1 TAG 2 TAG 3 TEXT SORTABLE 4 TAG 5 TAG 6 TAG 7 TAG"
	if r.writers[0].name == "json" {
		create = "FT.CREATE index ON JSON SCHEMA $[0] AS text TAG SORTABLE"
	}
	c := r.dial(t)
	must(t, clustertest.Poll(stepContext(t), func() error {
		if reply := c.Do(create); !resptest.Match(reply, "+OK") {
			// Free some memory before the next attempt.
			r.writers[0].remove(c)
			return errors.New(reply)
		}
		return nil
	}))
	defer r.load(t)()
	must(t, clustertest.Poll(stepContext(t), func() error {
		// Wait until the search returns results (a RESP array) or an out-of-memory error. Either
		// outcome is acceptable on a full node.
		if reply := c.Do("FT.SEARCH index * LIMIT 0 0"); reply[0] != '*' && !strings.HasPrefix(reply, "-OOM") {
			return errors.New(reply)
		}
		return nil
	}))
	c.Want("+OK", "FT.DROPINDEX index")
}

// split splits a partition, and immediately fills the nodes again.
func (r *row) split(t *testing.T) {
	r.splitOnce(t)
	must(t, r.startWriters(stepContext(t), t, r.cgroupBytes, false)())
}

// splitOnce splits partition 0. A full node does not have enough free memory to copy the keys, so
// splitOnce deletes keys until the split just fits.
func (r *row) splitOnce(t *testing.T) {
	c := r.dial(t)
	ctx := stepContext(t)
	before, err := r.Status(ctx)
	must(t, err)
	must(t, clustertest.Poll(ctx, func() error {
		return r.Command(ctx, wire.AdminRequest{Op: wire.AdminSplit, Partition: new(0), Force: true}, nil)
	}))
	must(t, clustertest.Poll(ctx, func() error {
		if now, err := r.Status(ctx); err != nil || len(now.Partitions) <= len(before.Partitions) {
			for _, w := range r.writers {
				w.remove(c)
			}
			return fmt.Errorf("the split has not created a new partition yet (error: %v)", err)
		}
		return nil
	}))
}

// lateSplit pauses a follower during a split, so that it must copy the keys while it catches up.
func (r *row) lateSplit(t *testing.T) {
	follower := r.follower(t)
	must(t, follower.Pause())
	r.splitOnce(t)
	must(t, follower.Resume())
	must(t, r.startWriters(stepContext(t), t, r.cgroupBytes, false)())
}

// grow adds a node to the full cluster and waits until it has taken over some of the data.
func (r *row) grow(t *testing.T) {
	added, err := r.Add(stepContext(t))
	must(t, err)
	c := resptest.Dial(t, added.Addr)
	must(t, clustertest.Poll(stepContext(t), func() error {
		if bytes := memoryInfo(c)["resident_data"]; bytes < r.cgroupBytes/8 {
			return fmt.Errorf("the new node has only %d bytes", bytes)
		}
		return nil
	}))
	r.settle(t)
}
