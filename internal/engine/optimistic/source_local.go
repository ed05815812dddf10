package optimistic

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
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
	partition *partition.Partition
}

// admit implements source.
func (s *localSource) admit(cmd request.Command) error {
	e := s.runner
	if !cmd.Spec.OneKey() && e.Node.Clustered() && dataset.CheckPatterns(e.Slots.Load(), &cmd) != nil {
		return s.needsCoordinator()
	}
	return nil
}

// needsCoordinator ends a job that wants the keys of other partitions.
func (s *localSource) needsCoordinator() error { return s.ws.endAttempt(request.ErrNeedsCoordinator) }

// overMemoryLimit implements source. If another node leads the partition, that node decides after the
// redirection.
func (s *localSource) overMemoryLimit(keys command.KeyList) bool {
	runner := s.runner
	if s.partition != nil || keys.Len() == 0 || !runner.Node.Clustered() {
		return runner.Set.Writer.OverMemoryLimitIn(s.partition)
	}
	p := s.runner.Partition(keys.At(0))
	over := runner.Leadership.Leads(p) && runner.Set.Writer.OverMemoryLimitIn(p)
	if over {
		s.partition = p // the refused key counts as the first one, so that every attempt has the same partition
	}
	return over
}

// sessionPartition implements source.
func (s *localSource) sessionPartition() *partition.Partition { return s.partition }

// pinPartition checks the partition of a key in a cluster: the first key determines it for the attempt. If
// another node leads it, the redirection becomes the job's reply, whatever a script does with the error.
func (s *localSource) pinPartition(p *partition.Partition, slot uint16) error {
	switch {
	case p == s.partition || !s.runner.Node.Clustered():
		return nil
	case s.partition != nil:
		return s.needsCoordinator()
	}
	if err := s.runner.Leadership.Leader(p); err != nil {
		s.ws.abortErr = dataset.ClientError(err, slot)
		return err
	}
	s.partition = p
	return nil
}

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

// awaitUnlocked waits while a transaction across partitions (package txn) has locked a key that the job is about
// to copy. Otherwise the job's commit would fail. If the wait is long, the job leaves its lane like a slow
// script, and the other jobs go on. The job's own entry needs no such care: the leader delays it until the
// locks are gone, and its checks decide.
func (s *localSource) awaitUnlocked(p *partition.Partition, key []byte) error {
	if l := p.Locks(); l == nil || s.partition == nil || !l.HasKey(key) {
		return nil
	}
	pending := p.Pending()
	left := slowAfter - time.Since(pending.Since)
	// A key that the transaction only reads can be copied. But its lock delays the job's commit, and with it the
	// whole lane, so a job that may write stops here if the lock is old.
	if pending.Locks == nil || !pending.Writes(key) && (left > 0 || s.ws.job.readOnly) {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.runner.Ctx, left)
	defer cancel()
	if pending.Wait(ctx) == nil {
		return nil
	}
	// Slow jobs queue at a semaphore. If each of them then waited for partition.MaxLockWait, their waits would add
	// up. So the time counts from the start of the transaction.
	err := partition.LockedError(pending.Locks)
	if time.Since(pending.Since) < partition.MaxLockWait {
		err = s.noteSlow()
	}
	if err == nil {
		err = s.runner.AwaitBatches(pending)
	}
	if err != nil {
		return s.abort(err)
	}
	return nil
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

// These are the largest collections that go into the log as a whole. Other clients wait while the partition
// builds them, about 0.2 µs for each element. The limits are higher for a computed result (SUNIONSTORE) than
// for a copy (RENAME), because the client of a result has to wait until its file is written.
const (
	copyElements, copyBytes     = 2048, 256 << 10
	resultElements, resultBytes = 32 << 10, 1 << 20
)

// sideload keeps the new value of a key out of the log, if it is a large collection on a single node.
// Otherwise it returns nil.
func (s *localSource) sideload(key []byte, e *store.Entry) *partition.Sideload {
	if s.partition != nil || !e.Exceeds(copyElements, copyBytes) {
		return nil
	}
	original := s.originalOf(e)
	if original == nil && !e.Exceeds(resultElements, resultBytes) {
		return nil
	}
	load := s.runner.Set.Writer.NewSideload(s.runner.Partition(key), e)
	if original != nil {
		load.CopyOf(original.Partition, []byte(original.key))
	}
	s.sideloads = append(s.sideloads, load)
	return load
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

// reserveAll implements keyScanner. In a cluster, the command's pattern must have a hash tag.
func (s *localSource) reserveAll(cmd request.Command) error {
	e := s.runner
	if e.Node.Clustered() {
		slots := e.Slots.Load()
		slot, err := request.ListedSlot(slots, cmd.Spec, cmd.Args)
		if err != nil {
			return s.needsCoordinator()
		}
		if err := s.pinPartition(e.Partitions[slots.OfSlot(slot)], slot); err != nil {
			return err
		}
	}
	if !s.pipeline.drain() { // the tables must have the keys that earlier batches have created
		return s.abort(errPostponed)
	}
	if !s.listed {
		if err := s.reservePartitions(s.partition); err != nil {
			return s.ws.endAttempt(err)
		}
		s.listed = true
	}
	return nil
}

// listingExpired implements keyScanner.
func (s *localSource) listingExpired() bool { return s.partitions.Expired() }

// reaches reports whether the job can use the keys of a partition.
func (s *localSource) reaches(p *partition.Partition) bool {
	return s.partition == nil || p == s.partition
}

// scan implements keyScanner.
func (s *localSource) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	return s.runner.Scan(only, cursor, limit, s.reaches, visit)
}

// count implements keyScanner.
func (s *localSource) count() int64 { return s.runner.CountKeys(s.ws.Database, s.reaches) }

// ShowKind implements keyScanner. All copies of this source are complete, so they show their kind already.
func (s *localSource) ShowKind(*store.Entry) {}
