package remote

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Read is a key as an attempt has found it.
type Read struct {
	Key       string
	Partition int
	Version   uint64 // 0 if the key was absent or had expired
}

// confirmHead is the beginning of a request Confirm.
type confirmHead struct {
	idle      bool   // first wait until no batch is pending
	unchanged bool   // the partition must have no entry after index
	index     uint64 // the absent keys were absent at this index, or at a later one
	// lastSlot is where the sender believes the partition to end. It counts only with unchanged. A sender that
	// has not heard of a split has not listed the keys of the new partition.
	lastSlot int
}

func (h confirmHead) encode() (out exchange.Writer) {
	out.Bool(h.idle)
	out.Bool(h.unchanged)
	out.Number(h.index)
	out.Int(h.lastSlot)
	return out
}

// Confirm is the second step of a read. It returns the keys that are not known to be unchanged. listed says that
// the jobs depend on all keys, as for Commit. Then any write since the reservation makes current false, although
// stale may be empty. The error is never ErrStalled: the keys of a partition that does not answer count as stale.
func (v *View) Confirm(reads []Read, listed bool) (stale map[string]bool, current bool, err error) {
	requests := map[int]exchange.Writer{}
	keys := map[int][]string{}
	for partition := 0; listed && partition < v.Slots.Len(); partition++ {
		_, last := v.Slots.Range(partition)
		head := confirmHead{unchanged: true, index: v.stateOf(partition).reservedAt, lastSlot: int(last)}
		requests[partition] = head.encode()
	}
	for _, r := range reads {
		out := requests[r.Partition]
		if out == nil {
			out = confirmHead{index: v.stateOf(r.Partition).since}.encode()
		}
		out.String(r.Key)
		out.Number(r.Version)
		requests[r.Partition] = out
		keys[r.Partition] = append(keys[r.Partition], r.Key)
	}

	stale = map[string]bool{}
	confirmed := 0
	err = v.ask(exchange.Confirm, requests, v.timeout, func(partition int, in *exchange.Reader) {
		index := in.Number()
		allChanged := in.Bool()
		if allChanged || in.More() {
			v.client.replicas[partition].raiseLowWatermark(index)
		}
		if allChanged {
			return
		}
		confirmed++
		for in.More() {
			if i := in.Int(); i < len(keys[partition]) {
				stale[keys[partition][i]] = true
			}
		}
		delete(keys, partition)
	})
	for _, unconfirmed := range keys {
		for _, key := range unconfirmed {
			stale[key] = true
		}
	}
	if err == ErrStalled {
		err = nil
	}
	return stale, confirmed == len(requests) && len(stale) == 0, err
}

// confirm answers View.Confirm at the leader.
func (s *Service) confirm(
	ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	head := confirmHead{idle: in.Bool(), unchanged: in.Bool(), index: in.Number(), lastSlot: in.Int()}
	var checks []command.KeyVersion
	for in.More() {
		checks = append(checks, command.KeyVersion{Key: in.Bytes(), Version: in.Number()})
	}
	if _, err := s.data.AwaitReadBarrier(p); err != nil {
		return err
	}
	// A batch that is pending now may have been acknowledged already, so the read must wait for it. A batch that
	// begins later counts as coming after the read.
	err := awaitFinish(ctx, p, func(l *partition.Locks) bool {
		return head.idle || slices.ContainsFunc(checks, func(c command.KeyVersion) bool { return l.Writes(c.Key) })
	})
	if err != nil {
		return err
	}

	var changed exchange.Writer
	var e store.Entry
	now := s.data.Node.Now()
	for i, check := range checks {
		if !isCurrent(p, check, head.index, now, &e) {
			changed.Int(i)
		}
	}
	// A split changes the slots before it removes the moved keys from the table. So if a key was missing above
	// because of a split, the slots show that split now.
	slots := s.data.Slots.Load()
	moved := slices.ContainsFunc(checks, func(c command.KeyVersion) bool { return slots.Of(c.Key) != p.Number })
	_, last := slots.Range(p.Number)
	out.Number(p.Complete())
	changedSinceListing := s.data.Set.Reader.Applied(p) != head.index || int(last) != head.lastSlot
	out.Bool(moved || (head.unchanged && changedSinceListing))
	*out = append(*out, changed...)
	return nil
}

// isCurrent reports whether a key has not changed since a replica has shown it, at the index since or later.
func isCurrent(p *partition.Partition, check command.KeyVersion, since uint64, now int64, e *store.Entry) bool {
	stripe, h := p.Table.LockKey(check.Key)
	if _, known := stripe.HighestRemoved(); !known && check.Version == 0 {
		stripe.Unlock()
		p.BoundRemovals()
		stripe.Lock()
	}
	defer stripe.Unlock()
	found := stripe.Find(h, check.Key, e)
	switch {
	case found && !command.Expired(e.ExpireAt, now):
		return e.Version == check.Version
	case check.Version != 0, found && e.Version > since:
		return false
	}
	removed, _ := stripe.HighestRemoved()
	return removed <= since
}
