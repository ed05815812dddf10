package archive

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// idleNode is a fake Node that leads a single partition whose log has stopped growing at index end.
// bases counts the snapshots that the archiver has requested from it. Its process and node IDs are
// arbitrary.
type idleNode struct {
	end   uint64
	bases atomic.Int64
}

// firstHistory describes a log that has never branched, so every index is on the initial timeline.
var firstHistory = changelog.TimelineHistory{{Timeline: changelog.FirstTimeline}}

func (*idleNode) Now() int64                        { return time.Now().UnixMilli() }
func (n *idleNode) Ago(age time.Duration) int64     { return n.Now() - age.Milliseconds() }
func (*idleNode) Holder() uint32                    { return 1 }
func (*idleNode) VersionOffset() wire.VersionOffset { return 0 }
func (*idleNode) Process() changelog.Process {
	return changelog.Process{Timeline: 7, Boots: []uint64{1}}
}
func (*idleNode) PartitionCount() int                      { return 1 }
func (*idleNode) Clustered() bool                          { return false }
func (*idleNode) Led() []int                               { return []int{0} }
func (*idleNode) ArchiveSettings() (string, time.Duration) { return "/archive", 1000 * time.Hour }
func (*idleNode) AwaitDurable(context.Context, int) error  { return nil }
func (*idleNode) FlushRequests() []changelog.Request       { return nil }

func (*idleNode) Inventory() (changelog.Inventory, error) {
	return changelog.Inventory{ClusterID: strings.Repeat("a", clusterIDLen), Roots: 1}, nil
}

func (n *idleNode) End(context.Context, int) (changelog.End, bool, error) {
	return changelog.End{Cursor: changelog.Cursor{Index: n.end}, Timelines: firstHistory}, true, nil
}

func (*idleNode) ReadPage(_ int, after uint64) (changelog.Page, bool, error) {
	return changelog.Page{After: after, Last: after}, true, nil
}

func (n *idleNode) OpenNewest(context.Context, int, uint64) (changelog.ArchivedSnapshot, snapshot.File, error) {
	n.bases.Add(1)
	base := changelog.BaseSnapshot{Cursor: changelog.Cursor{Index: n.end, Timeline: changelog.FirstTimeline}}
	return changelog.ArchivedSnapshot(Base{BaseSnapshot: base}), backup.Pieces("empty", 0, nil), nil
}

func (*idleNode) DumpFunctions(context.Context) (uint64, func() []byte, error) {
	return 0, func() []byte { return nil }, nil
}

func (*idleNode) Setup() (uint64, backup.Setup) { return 0, backup.Setup{} }

// countingFolder is a Folder that counts the requests that its operations would send to S3.
type countingFolder struct {
	backup.Folder
	requests *atomic.Int64
}

func (m countingFolder) Sub(name string) backup.Folder {
	return countingFolder{m.Folder.Sub(name), m.requests}
}

func (m countingFolder) List() ([]string, error) {
	names, err := m.Folder.List()
	// S3 returns at most 1,000 names per request.
	m.requests.Add(1 + int64(len(names))/1000)
	return names, err
}

func (m countingFolder) Put(name string, write func(io.Writer) error) error {
	m.requests.Add(1)
	return m.Folder.Put(name, write)
}

func (m countingFolder) Open(name string) (snapshot.File, error) {
	m.requests.Add(1)
	f, err := m.Folder.Open(name)
	return countingFile{f, sync.OnceFunc(func() { m.requests.Add(1) })}, err
}

// countingFile counts one download request when it is first read.
type countingFile struct {
	snapshot.File
	download func()
}

func (f countingFile) ReadAt(p []byte, offset int64) (int, error) {
	f.download()
	return f.File.ReadAt(p, offset)
}

// Once per checkEvery, the archiver verifies that the newest base snapshot (the starting point of a
// restore) and all later records still exist. The number of storage requests for this check must
// not grow with the age of the archive.
//
// The test builds an archive with 1,000 chapters (directories of record objects), which corresponds
// to ten days at one write per second, and varies the number of chapters after the newest base
// snapshot.
func TestCheck_NeedsFewRequestsInAnOldArchive(t *testing.T) {
	const chapters = 1000
	// afterBase is the number of chapters after the newest base snapshot, requests is the maximum
	// number of requests per check, and newBases is the number of base snapshots that must be
	// uploaded.
	for _, c := range []struct{ afterBase, requests, newBases int64 }{
		// Each five-second check interval has a fixed cost of ten requests: five uploads of the
		// progress report, one check each for the ownership marker and the function libraries, and
		// three to list and read the reports. Checking the base snapshot's two objects adds two,
		// and each chapter after it adds one listing.
		{afterBase: 1, requests: 10 + 2 + 1},
		{afterBase: maxChapters - 1, requests: 10 + 2 + maxChapters - 1},
		// Reaching maxChapters triggers a new base snapshot, which brings the cost back down to one
		// listing.
		{afterBase: maxChapters, requests: 10 + 2 + 1, newBases: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &idleNode{end: chapters}
			requests := new(atomic.Int64)
			s := store{root: backup.Local(vfs.NewMem(), "/archive")}
			a := New(Options{Node: node, Logger: slog.New(slog.DiscardHandler),
				Open: func(context.Context, string) (backup.Folder, error) {
					return countingFolder{s.root, requests}, nil
				}})
			if err := a.Claim(t.Context(), "/archive"); err != nil {
				t.Fatal(err)
			}
			// Fill the archive as an earlier process (number 2) would have. Each chapter has one
			// empty object, since the check never downloads them. Base snapshots stop afterBase
			// chapters before the end.
			from := origin{changelog.FirstTimeline, 2}
			for i := range uint64(chapters) {
				base := Base{At: node.Now()}
				base.Index = i
				base.Timeline = from.timeline
				base.Holder = uint32(from.process)
				paths := []string{object{chapter: chapter{start: i}, after: i, last: i + 1, origin: from}.path(0)}
				if i <= uint64(chapters-c.afterBase) {
					paths = append(paths, basePath(0, base.name()), basePath(0, base.name().file))
				}
				for _, path := range paths {
					if err := s.put(path, nil); err != nil {
						t.Fatal(err)
					}
				}
			}
			a.Start()
			defer a.Stop()
			// Let startup finish before counting. The extra half tick keeps the measurement from
			// starting exactly on a tick.
			time.Sleep(2*checkEvery + uploadEvery/2)
			requests.Store(0)
			const checks = 4
			time.Sleep(checks * checkEvery)
			if got, s := requests.Load(), a.Status(); got > checks*c.requests || node.bases.Load() != c.newBases || !s.Complete {
				t.Errorf("%+v: got %d requests in %d checks, %d new base snapshots and status %+v, want "+
					"counts within the case's limits and a complete archive", c, got, checks, node.bases.Load(), s)
			}
		})
	}
}
