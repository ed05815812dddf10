//go:build seaweedfs

package s3

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests continuous archiving, in which a cluster uploads snapshots and its change log to
// object storage, against SeaweedFS, a real S3-compatible server. It uses these helpers from the
// other test files:
//
//   - newWorld starts SeaweedFS behind an HTTP proxy at w.proxy. w.data records the keys that the
//     test writes.
//   - w.breakRequests makes the proxy interrupt the requests that a function selects, and
//     w.breaks.Store(nil) ends the interruptions.
//   - useStore sets the AWS environment variables. The valid secret key is "secret".
//   - expectError checks that an error contains the given text.

const archivePlace = "s3://backups/archive"

func (w *world) connect(t *testing.T, addrs ...string) {
	db, err := client.Open(t.Context(), client.Options{Addresses: addrs, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	w.db = db
}

// setArchive tells the cluster to archive to archivePlace. It fails if the cluster cannot claim
// that location.
func (w *world) setArchive(t *testing.T) error {
	request := wire.AdminRequest{Op: wire.AdminSettings, Key: "archive", Value: archivePlace}
	_, err := w.db.Admin(t.Context(), request.Append(nil))
	return err
}

// write adds the given number of keys, each with a random value of the given size.
func (w *world) write(t *testing.T, keys, bytes int) {
	for range keys {
		key := fmt.Sprint("key-", len(w.data))
		value := make([]byte, bytes)
		_, _ = rand.Read(value)
		if _, err := w.db.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
		w.data[key] = string(value)
	}
}

// awaitArchive polls the archive status until cond returns true. The waited argument is the time
// between the call to awaitArchive and the status request.
func (w *world) awaitArchive(t *testing.T, cond func(s *wire.ArchiveStatus, waited time.Duration) bool) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		var s wire.ClusterStatus
		waited := time.Since(begun)
		reply, err := w.db.Admin(t.Context(), []byte(`{"op":"status"}`))
		if err == nil && json.Unmarshal(reply, &s) == nil && s.Archive != nil && cond(s.Archive, waited) {
			t.Logf("%+v", s.Archive)
			return
		}
		if waited > 3*time.Minute {
			t.Fatalf("the archive's status is %+v, %v after 3 minutes, want it to be up to date", s.Archive, err)
		}
	}
}

// upToDate reports whether the archive is healthy and contains every write made before the wait
// began.
func upToDate(s *wire.ArchiveStatus, waited time.Duration) bool {
	// If the lag is shorter than the wait, the archive has caught up to a time after the wait
	// began. The 50 ms are a safety margin.
	return s.Complete && s.Error == "" && s.LagMs+50 < waited.Milliseconds()
}

// archiveProblems reads the whole archive and returns an error for any gap or any corrupt or
// missing object.
func (w *world) archiveProblems(t *testing.T) error {
	r, err := archive.Open(t.Context(), w.folder(t, "archive"), "")
	if err != nil {
		return err
	}
	problems, err := r.Verify(t.Context(), nil)
	return errors.Join(append(problems, err)...)
}

// importError starts a node that imports the archive, and returns its startup error.
func importError() error {
	c := vegadb.DefaultConfig()
	c.Addr = "127.0.0.1:0"
	c.AdminAddr = ""
	c.InMemory = true
	c.Import = archivePlace
	c.ObjectStore = Open
	_, err := vegadb.Start(c)
	return err
}

// The test archives a cluster to SeaweedFS through a series of storage and node failures. It then
// shuts the cluster down and checks that a new node can import all the data, and that corrupt or
// missing objects are reported.
func TestArchive_InSeaweedFSOutlastsItsCluster(t *testing.T) {
	w := newWorld(t)
	cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions, c.ObjectStore = 2, Open })
	w.connect(t, cluster.Addrs()...)
	w.write(t, 160, 256<<10) // each base snapshot needs a two-part upload

	t.Log("wrong credentials")
	useStore(t, w.proxy, "wrong")
	expectError(t, w.setArchive(t), "check the credentials")
	useStore(t, w.proxy, "secret")

	t.Log("a store that does not respond")
	w.breakRequests(t, func(r *http.Request) bool {
		<-r.Context().Done()
		return true
	})
	expectError(t, w.setArchive(t), "the object store did not respond in time")

	t.Log("interrupted uploads")
	var count atomic.Int64
	// Interrupt every other PUT. The archive must catch up by retrying.
	w.breakRequests(t, func(r *http.Request) bool { return r.Method == http.MethodPut && count.Add(1)%2 == 1 })
	// SeaweedFS is slow until it has created its volumes.
	for attempt := 1; ; attempt++ {
		if err := w.setArchive(t); err == nil {
			break
		} else if attempt == 20 {
			t.Fatal(err)
		}
	}
	w.awaitArchive(t, upToDate)
	w.write(t, 20, 100)
	w.awaitArchive(t, upToDate)

	t.Log("a failover while the store is down")
	w.breakRequests(t, func(*http.Request) bool { return true })
	w.write(t, 40, 256<<10)
	w.awaitArchive(t, func(s *wire.ArchiveStatus, _ time.Duration) bool {
		return strings.Contains(s.Error, w.proxy) && s.LagMs > 2000
	})
	// Stop a node while the archive is behind. The remaining nodes must upload the backlog once the
	// store is back.
	if err := cluster.Stop(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	w.write(t, 20, 100)
	w.breaks.Store(nil)
	w.awaitArchive(t, upToDate)

	t.Log("a node with wrong credentials")
	useStore(t, w.proxy, "wrong")
	if _, err := cluster.Restart(0); err != nil {
		t.Fatal(err)
	}
	w.awaitArchive(t, func(s *wire.ArchiveStatus, _ time.Duration) bool {
		return strings.Contains(s.Error, "check the credentials")
	})
	useStore(t, w.proxy, "secret")
	w.write(t, 20, 100)
	w.awaitArchive(t, upToDate)

	t.Log("all nodes are gone")
	w.write(t, 20, 100) // uploaded during graceful shutdown
	if err := errors.Join(cluster.Close(t.Context()), w.archiveProblems(t)); err != nil {
		t.Fatal(err)
	}
	// A new node that imports the archive must end up with every key, but must not be allowed to
	// write to that archive.
	dataDir := t.TempDir()
	w.connect(t, vegadbtest.Start(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dataDir
		c.Import = archivePlace
		c.ObjectStore = Open
	}).Addr())
	got := map[string]string{}
	_, err := backup.Scan(t.Context(), w.db, backup.Options{}, func(e backup.Entry) error {
		got[string(e.Key)] = string(e.Value)
		return nil
	})
	if err != nil || !maps.Equal(got, w.data) {
		t.Errorf("Scan returned %d entries, want the %d that were written (error: %v)", len(got), len(w.data), err)
	}
	expectError(t, w.setArchive(t), "is the archive of another cluster")

	t.Log("a corrupt and a missing object")
	dir, name := w.largestRecords(t)
	if err := dir.Put(name, func(out io.Writer) error { return json.NewEncoder(out).Encode("damaged") }); err != nil {
		t.Fatal(err)
	}
	expectError(t, w.archiveProblems(t), dir.Path(name)+" is corrupt")
	expectError(t, importError(), dir.Path(name)+" is corrupt")
	if err := dir.Remove(name); err != nil {
		t.Fatal(err)
	}
	expectError(t, w.archiveProblems(t), "partition 0 has a gap")
	expectError(t, importError(), "partition 0 has a gap")
}

// largestRecords returns the largest record object of partition 0, which holds the writes made
// while the store was down.
func (w *world) largestRecords(t *testing.T) (dir backup.Folder, name string) {
	partition := w.folder(t, "archive/p00000")
	chapters, _ := partition.List()
	var maxBytes int64
	for _, chapter := range chapters {
		// Skip the .snap and .base objects. The other names are chapters, the directories of record
		// objects.
		if strings.Contains(chapter, ".") {
			continue
		}
		names, _ := partition.Sub(chapter).List()
		for _, object := range names {
			// An object's name starts with AFTER-LAST-COMPLETE-BYTES, so the fourth number is its
			// size.
			var ignored, bytes int64
			if _, _ = fmt.Sscanf(object, "%d-%d-%d-%d", &ignored, &ignored, &ignored, &bytes); bytes > maxBytes {
				dir = partition.Sub(chapter)
				name = object
				maxBytes = bytes
			}
		}
	}
	if dir == nil {
		t.Fatal("partition 0 has no record objects, want at least one")
	}
	return dir, name
}
