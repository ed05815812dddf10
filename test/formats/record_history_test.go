//go:build unix && (integration || long) && record

package formats

import (
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

func TestRecord_History(t *testing.T) {
	r := record(t, "history")
	source := r.startNode(2)
	r.writeBase(source)
	r.recordStandby(source)

	r.runClient(source, "cluster", "settings", "archive", r.path("archive"))
	r.awaitArchive(source)
	r.requireFiles("archive/p00000/*.snap")
	pipeline(dial(t, source.Addr), values("log:"))
	r.writeFixCases(source)
	time.Sleep(100 * time.Millisecond)
	r.save(source, "chosen", contents{})
	time.Sleep(100 * time.Millisecond)

	later := lines("DEL log:hash", "SET log:string changed", "SELECT 2", "FLUSHDB", "SELECT 0")
	pipeline(dial(t, source.Addr), slices.Concat(later, values("later:")))
	r.awaitArchive(source)
	r.runClient(source, "cluster", "settings", "archive", "") // the directory will be elsewhere
	r.killAndKeep(source, "source", contents{})
	r.requireFiles("source/history/*")
	r.pack()
}

// recordStandby lets a standby follow source, and then kills it. The standby replays a flush while
// it has a watch, which is the case for command.FixFlushInScripts.
func (r recording) recordStandby(source *clustertest.Node) {
	standby := r.startNode(1, "--history", "0")
	follow := r.clientCommand(standby, "follow", "vega://"+source.Addr)
	must(0, follow.Start())
	catchUp := func() {
		awaitStatus(r.T, standby.Addr, "the standby has caught up", standbyHas(time.Now().UnixMilli()+10))
	}
	catchUp()
	watch := r.beginWatch(standby, "watched")
	writes := lines("SET watched 1", "SELECT 1", "SET flushed 1", "FLUSHDB", "SELECT 0")
	pipeline(dial(r.T, source.Addr), slices.Concat(writes, values("followed:")))
	catchUp()
	must(0, follow.Process.Kill())
	_ = follow.Wait() // it reports the signal
	r.killAndKeep(standby, "standby", contents{Exchanges: []exchange{r.exchange(standby, "FlushInScripts", watch)}})
}

// awaitArchive waits until the archive contains every write that a node has acknowledged.
func (r recording) awaitArchive(n *clustertest.Node) {
	since := time.Now().UnixMilli() + 10
	awaitStatus(r.T, n.Addr, "the archive has caught up", func(s *wire.ClusterStatus) bool {
		return s.Archive != nil && s.Archive.Complete && s.TimeMs-s.Archive.LagMs > since
	})
}
