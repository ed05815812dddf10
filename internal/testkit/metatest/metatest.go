// Package metatest runs a meta group with a single replica, for tests of the packages that store
// their state in it.
package metatest

import (
	"errors"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Replica is implemented by *metagroup.Replica. That package's own tests use this one, so it cannot be
// imported here.
type Replica interface {
	Bootstrap(*meta.State, *raftgroup.Configuration)
	Start(raftgroup.RaftConfig) error
}

// RunAlone bootstraps r as the only replica of a meta group, and runs it on an in-memory log until
// the test finishes or stop is called.
func RunAlone(t testing.TB, loop *raftgroup.Loop, r Replica, state *meta.State) (stop func()) {
	t.Helper()
	log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "log", SegmentBytes: 256 << 10, OnDurable: loop.Durable},
		func(wal.Record) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	r.Bootstrap(state, raftgroup.Alone(state.Members[0].ID))
	if err := r.Start(raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: raftgroup.FirstReplica}}); err != nil {
		t.Fatal(err)
	}
	stopped := make(chan struct{})
	go loop.Run(stopped, raftgroup.Environment{Log: log, Supervisor: supervisor{}})
	stop = sync.OnceFunc(func() {
		close(stopped)
		<-loop.Done()
		log.Close()
	})
	t.Cleanup(stop)
	return stop
}

// supervisor is a stub supervisor for a Raft loop that runs only the meta group.
type supervisor struct{ raftgroup.DiskMonitor }

func (supervisor) UnknownGroup(*raftgroup.Message) {}
func (supervisor) RoutingError(uint32) error       { return errors.New("no leader") }
func (supervisor) Changed(uint32)                  {}
func (supervisor) Maintain()                       {}
