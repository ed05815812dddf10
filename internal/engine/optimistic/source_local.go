package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// localSource copies keys from the tables of this node. On a single node, its jobs can use all partitions. In
// a cluster they can use only one, which this node leads. A job that needs a second one ends with
// request.ErrNeedsCoordinator, and its sender repeats it at the coordinator (clusterSource).
type localSource struct {
	*batch
	// partition has all keys of the attempt. It is nil on a single node. In a cluster it is nil until a job
	// without declared keys uses its first key.
	partition *node.Partition
}

// needsCoordinator ends a job that wants the keys of other partitions.
func (s *localSource) needsCoordinator() error { return s.ws.endAttempt(request.ErrNeedsCoordinator) }

// sessionPartition implements source.
func (s *localSource) sessionPartition() *node.Partition { return s.partition }

// use implements source.
func (s *localSource) use(key []byte, write bool) error {
	if err := s.checkReservation(key, write); err != nil {
		return err
	}
	_, err := s.copy(key, write, s.fetch)
	return err
}

// fetch gets the value of a key at its first use.
func (s *localSource) fetch(k *usedKey, key []byte) error {
	if k.Partition != s.partition {
		if err := s.pinPartition(k.Partition, ring.Slot(key)); err != nil {
			return err
		}
	}
	if err := s.awaitUnlocked(k.Partition, key); err != nil {
		return err
	}
	number, changed := s.pipeline.changed[k.key]
	if !changed {
		return s.copyValue(k, key)
	}

	// A batch in flight has changed the key, so its copy is newer than the table.
	k.inFlight = true
	e := &s.ws.entry
	if _, _, found := s.lookUp(key, e); !found {
		return nil
	}
	k.version = s.pipeline.numbered(number).index.Load()
	k.large = e.Large()
	s.ws.memory.noteValue(e.Blob().Len())
	return s.ws.charge(len(e.Value)) // pipeline.grown counts the pages of a long string
}

// valueEntry implements source.
func (s *localSource) valueEntry(key []byte) ([]byte, error) {
	return s.encodeCopy(key, func(e *store.Entry, encode func() []byte) ([]byte, error) {
		if load := s.sideload(key, e); load != nil {
			return command.AppendTake(command.Begin(nil), key, e.Kind, load.Number, e.ExpireAt), nil
		}
		entry := encode()
		return entry, s.rebuild(e, entry)
	})
}

// originalOf returns the key of which a large collection is an unchanged copy, or nil. It also returns a key
// that another client has changed. The commit then fails anyway, and should not write a file first.
func (s *localSource) originalOf(e *store.Entry) *usedKey {
	var original store.Entry
	for i := range s.used {
		k := &s.used[i]
		if !k.large {
			continue
		}
		stripe := k.Stripe()
		stripe.Lock()
		version := dataset.LiveVersion(k.KeyLocation, []byte(k.key), &original, s.ws.now)
		found := version != k.version || e.Shares(&original)
		stripe.Unlock()
		if found {
			return k
		}
	}
	return nil
}

// executeUndeclared implements source.
func (s *localSource) executeUndeclared(w *resp.Writer, cmd request.Command) error {
	e := s.runner
	switch {
	case cmd.Spec.Kind == command.KindWrite:
		return s.writeWithPatterns(w, cmd, s.partition != nil)
	case cmd.Spec.Name != "randomkey":
		return listing{&s.copySet, s}.execute(w, cmd)
	case e.Node.Clustered() && e.Slots.Load().Len() > 1:
		return s.needsCoordinator()
	}
	// RANDOMKEY may return any key that other clients see, so it needs no reservation.
	return s.ws.list(w, cmd, e.NewListing(e.Node.Clustered(), false, false))
}

// reaches reports whether the job can use the keys of a partition.
func (s *localSource) reaches(p *node.Partition) bool { return s.partition == nil || p == s.partition }

// scan implements keyScanner.
func (s *localSource) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	return s.runner.Scan(only, cursor, limit, s.reaches, visit)
}

// count implements keyScanner.
func (s *localSource) count() int64 { return s.runner.CountKeys(s.ws.Database, s.reaches) }

// ShowKind implements keyScanner. All copies of this source are complete, so they show their kind already.
func (s *localSource) ShowKind(*store.Entry) {}
