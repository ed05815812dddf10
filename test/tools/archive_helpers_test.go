//go:build integration || long

package tools

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/background"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

const archiveURL = "s3://bucket/archive"

var errDown = errors.New("the store is down")

// An archiveEnv is the fixture for tests of the archive, the continuous backup that nodes upload to
// an object store. It holds an in-memory store that can inject faults, and a client for the nodes.
//
// For each partition, the archive contains base snapshots (".base" and ".snap" objects) and the log
// records that follow them (".records" objects).
type archiveEnv struct {
	*testing.T
	dir backup.Folder // direct access to the store, without faults
	// fault is called before each List and Put by a node, and fails the request if it returns an
	// error. It may block.
	fault    atomic.Pointer[func(path string) error]
	db       *client.Client
	timeline string // timeline to read; empty if there is only one
}

func newArchiveEnv(t *testing.T) *archiveEnv {
	w := &archiveEnv{T: t, dir: backup.Local(vfs.NewMem(), "/archive")}
	w.heal()
	return w
}

func (w *archiveEnv) inject(fault func(path string) error) { w.fault.Store(&fault) }
func (w *archiveEnv) heal()                                { w.inject(func(string) error { return nil }) }

// failPaths makes every request whose path contains part fail. An empty part matches all requests.
func (w *archiveEnv) failPaths(part string) {
	w.inject(func(path string) error {
		if strings.Contains(path, part) {
			return errDown
		}
		return nil
	})
}

// faultyFolder is a backup.Folder that calls the fixture's fault hook before listing or writing.
type faultyFolder struct {
	backup.Folder
	w *archiveEnv
}

func (f faultyFolder) Sub(name string) backup.Folder { return faultyFolder{f.Folder.Sub(name), f.w} }

func (f faultyFolder) List() ([]string, error) {
	if err := (*f.w.fault.Load())(f.String()); err != nil {
		return nil, err
	}
	return f.Folder.List()
}

func (f faultyFolder) Put(name string, write func(io.Writer) error) error {
	if err := (*f.w.fault.Load())(f.Path(name)); err != nil {
		return err
	}
	return f.Folder.Put(name, write)
}

// useStore is a node option that selects the fixture's object store and two partitions.
func (w *archiveEnv) useStore(c *vegadb.Config) {
	c.Fsync = "never"
	c.Partitions = 2
	c.ObjectStore = func(context.Context, string) (backup.Folder, error) { return faultyFolder{w.dir, w}, nil }
}

// start starts a single node with two partitions, and connects to it.
func (w *archiveEnv) start(dataDir string, options ...func(*vegadb.Config)) *vegadb.Node {
	onDisk := func(c *vegadb.Config) { c.InMemory, c.DataDir = false, dataDir }
	node := vegadbtest.Start(w.T, append([]func(*vegadb.Config){w.useStore, onDisk}, options...)...)
	w.connect(node.Addr())
	return node
}

func (w *archiveEnv) connect(addrs ...string) { w.db = connect(w, addrs...) }

// trySet changes a cluster setting.
func (w *archiveEnv) trySet(key, value string) error {
	request := wire.AdminRequest{Op: wire.AdminSettings, Key: key, Value: value}
	_, err := w.db.Admin(w.Context(), request.Append(nil))
	return err
}

// set changes a cluster setting, retrying until it succeeds.
func (w *archiveEnv) set(key, value string) {
	w.Helper()
	suite.EventuallySucceeds(w, func() error { return w.trySet(key, value) })
}

// awaitStatus waits until the archive status satisfies cond.
func (w *archiveEnv) awaitStatus(cond func(s *wire.ArchiveStatus) bool) {
	w.Helper()
	suite.EventuallySucceeds(w, func() error {
		var s wire.ClusterStatus
		reply, err := w.db.Admin(w.Context(), []byte(`{"op":"status"}`))
		if err == nil {
			err = json.Unmarshal(reply, &s)
		}
		if err == nil && (s.Archive == nil || !cond(s.Archive)) {
			err = fmt.Errorf("unexpected archive status %+v", s.Archive)
		}
		return err
	})
}

func (w *archiveEnv) awaitError(text string) {
	w.Helper()
	w.awaitStatus(func(s *wire.ArchiveStatus) bool { return strings.Contains(s.Error, text) })
}

func (w *archiveEnv) awaitProblem(text string) {
	w.Helper()
	w.awaitStatus(func(s *wire.ArchiveStatus) bool { return strings.Contains(s.Problem, text) })
}

// awaitUploads waits until the status reports that the archive contains every write made before the
// call.
func (w *archiveEnv) awaitUploads() {
	w.Helper()
	// ClockError allows for the difference between this clock and the nodes' log time.
	since := time.Now().Add(background.ClockError)
	for {
		queriedAt := time.Now()
		lag := time.Duration(0)
		w.awaitStatus(func(s *wire.ArchiveStatus) bool {
			lag = time.Duration(s.LagMs) * time.Millisecond
			return s.Complete && s.Error == "" && s.Problem == ""
		})
		// The archive is complete up to the time of the query minus the reported lag.
		if queriedAt.Add(-lag).After(since) {
			return
		}
		if time.Since(since) > 3*time.Minute {
			w.Fatal("the archive did not catch up; its lag is", lag)
		}
		// Poll slowly, because each status request uses real CPU time even on a simulated clock.
		time.Sleep(100 * time.Millisecond)
	}
}

func (w *archiveEnv) do(args ...string) string {
	w.Helper()
	raw := make([][]byte, len(args))
	for i := range args {
		raw[i] = []byte(args[i])
	}
	reply, err := w.db.DoRaw(w.Context(), raw, false, 2)
	if err != nil || reply[0] == '-' {
		w.Fatalf("%v = %q, %v; want no error", args[0], reply, err)
	}
	return string(reply)
}

// tryWrite is like write but returns any error, because a cluster may be electing a leader.
func (w *archiveEnv) tryWrite(value string) error {
	reply, err := w.db.DoRaw(w.Context(), bytes.Fields([]byte("MSET a "+value+" b "+value)), false, 2)
	if err == nil && reply[0] == '-' {
		err = errors.New(string(reply))
	}
	return err
}

// write sets the keys "a" and "b", which are in partitions 1 and 0, to value in one transaction. It
// returns a time between this write and the next one.
func (w *archiveEnv) write(value string) time.Time {
	w.Helper()
	w.do("MSET", "a", value, "b", value)
	// Leave a margin of ClockError on both sides of the returned time, so that clock error cannot
	// put either write on the wrong side.
	at := time.Now().Add(background.ClockError)
	time.Sleep(time.Until(at.Add(background.ClockError)))
	return at
}

func (w *archiveEnv) open() *archive.Reader {
	return must(archive.Open(w.Context(), w.dir, w.timeline))
}

// valuesAt restores the archive to target and returns the values of "a" and "b", formatted as "[x]
// [y]".
func (w *archiveEnv) valuesAt(target undo.Target) (string, error) {
	r, err := archive.Open(w.Context(), w.dir, w.timeline)
	if err != nil {
		return "", err
	}
	state, err := checker.Restored(w.Context(), undo.FromArchive(r), target)
	return fmt.Sprint(state["a"], state["b"]), err
}

// expect checks that "a" and "b" both equal value when the archive is restored to target.
func (w *archiveEnv) expect(target undo.Target, value string) {
	w.Helper()
	if got, err := w.valuesAt(target); err != nil || got != fmt.Sprintf("[%s] [%[1]s]", value) {
		w.Errorf("restored values = %s, %v; want both to be %s", got, err, value)
	}
}

func (w *archiveEnv) expectError(err error, text string) {
	w.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		w.Errorf("got error %v, want one that contains %q", err, text)
	}
}

// latest returns the plan for restoring the most recent state.
func (w *archiveEnv) latest() *undo.Plan {
	return must(undo.FromArchive(w.open()).Plan(w.Context(), undo.Latest()))
}

// awaitFork waits until opening the archive fails with ErrFork, and returns the timelines listed in
// the error, newest first.
func (w *archiveEnv) awaitFork() (timelines []string) {
	w.Helper()
	suite.EventuallySucceeds(w, func() error {
		_, err := archive.Open(w.Context(), w.dir, "")
		if !errors.Is(err, archive.ErrFork) {
			return fmt.Errorf("archive.Open() = %v, want ErrFork", err)
		}
		for _, line := range strings.Split(err.Error(), "\n")[1:] {
			timelines = append(timelines, strings.TrimSuffix(strings.Fields(line)[1], ":"))
		}
		return nil
	})
	return timelines
}

// removeAll recursively deletes the contents of dir.
func removeAll(dir backup.Folder) {
	for _, name := range must(dir.List()) {
		if dir.Remove(name) != nil {
			removeAll(dir.Sub(name))
			must(0, dir.Remove(name))
		}
	}
}

// problems verifies the archive and returns all problems as one error.
func (w *archiveEnv) problems() error {
	problems, err := w.open().Verify(w.Context(), nil)
	return errors.Join(append(problems, err)...)
}

// An archiveObject is an object in the archive.
type archiveObject struct {
	dir  backup.Folder
	name string
}

// files returns a partition's objects whose names have the given suffix, in ascending order.
func (w *archiveEnv) files(partition int, suffix string) (all []archiveObject) {
	dirs := []backup.Folder{w.dir.Sub(fmt.Sprintf("p%05d", partition))}
	for i := 0; i < len(dirs); i++ {
		for _, name := range must(dirs[i].List()) {
			if !strings.Contains(name, ".") {
				dirs = append(dirs, dirs[i].Sub(name))
			}
			all = append(all, archiveObject{dirs[i], name})
		}
	}
	return slices.DeleteFunc(all, func(f archiveObject) bool { return !strings.HasSuffix(f.name, suffix) })
}

func (f archiveObject) read() []byte {
	in := must(f.dir.Open(f.name))
	defer in.Close()
	return must(io.ReadAll(io.NewSectionReader(in, 0, must(in.Size()))))
}

func (f archiveObject) replace(content []byte) {
	must(0, f.dir.Put(f.name, func(out io.Writer) error {
		_, err := out.Write(content)
		return err
	}))
}
