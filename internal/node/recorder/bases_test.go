package recorder

import (
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/history"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

const snapshotDir = "/data/snapshots"

func withBases(o *Options) {
	o.SnapshotDir = snapshotDir
	o.Describe = func(m snapshot.Meta) (history.Base, error) {
		return history.Base{Cursor: history.Cursor{Index: m.Index}, Time: m.Stamp}, nil
	}
}

// snapshot does what a node does that keeps one snapshot.
func (g *rig) snapshot() {
	g.track.Seal(g.Context())
	err := vfs.MkdirAllSync(g.fs, snapshotDir)
	if err == nil {
		meta := snapshot.Meta{Group: 1, Index: g.group.Last(), Stamp: g.now, Partitions: 1}
		_, err = snapshot.Write(g.Context(), g.fs, snapshotDir, meta, nil, snapshot.WriteOptions{})
	}
	if err == nil {
		err = snapshot.Prune(g.fs, snapshotDir, 1, 1, g.Retire)
	}
	if err != nil {
		g.Fatal(err)
	}
	g.FindBases()
}

func (g *rig) expectBases(want ...uint64) {
	g.Helper()
	var got []uint64
	for _, b := range g.Inventory().Bases {
		if n, _, err := g.ReadBase(0, b.Index, make([]byte, 8), 0); n != 8 {
			g.Errorf("base %d: %v", b.Index, err)
		}
		got = append(got, b.Index)
	}
	if !slices.Equal(got, want) {
		g.Errorf("bases %v, want %v", got, want)
	}
}

func TestBases_CoverTheWholeTimeButGiveWay(t *testing.T) {
	g := newRig(t, vfs.NewMem(), withBases)
	begun, step := g.now, (25 * time.Minute).Milliseconds()
	for range 5 {
		g.put(10, key)
		g.snapshot()
		g.now += step
	}
	g.trim()
	g.expectBases(30, 40, 50) // 75, 50 and 25 minutes old
	g.expect(Range{30, 50})
	if since, _ := history.Reach(1, g.Inventory().Spans); since != begun+2*step {
		t.Errorf("it reaches back to minute %d", (since-begun)/60_000)
	}

	for range 3 { // days without a snapshot
		g.put(10, key)
		g.track.Seal(t.Context())
		g.now += 100 * step
	}
	g.trim()
	g.expectBases(50)
	g.expect(Range{50, 80})

	g.snapshot()
	g.NoteRequest(history.Request{User: "ops"})
	g.Close()
	g = newRig(t, g.fs, withBases)
	g.expectBases(50, 80)
	if got := g.Inventory().Requests; len(got) != 1 || got[0].User != "ops" {
		t.Errorf("requests after a restart: %v", got)
	}
	g.trimTo(0)
	g.expectBases(80)
	if names, _ := g.fs.List(g.o.Dir); g.Stats().DiskBytes != 0 || !slices.Equal(names, []string{requestsFile}) {
		t.Errorf("without room: %+v, %v", g.Stats(), names)
	}
}
