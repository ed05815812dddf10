package read

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file keeps a read from reporting an expiry that a write in flight may still undo (see
// partition.Partition.ExpiryInDoubt). Unless it can rule out such a write immediately, the read is
// stopped and deferred. It seals its time in all of its partitions, and then runs once more as of that
// same time. With a later time, a read of many keys would keep finding new ones that have just expired.

// sealOrStop handles an expiry in p that is in doubt.
func (x *executor) sealOrStop(p *partition.Partition) {
	if x.pending.mustSeal(p) && !p.TrySealExpiry(x.now) {
		x.inDoubt = true
		x.stopped = true
	}
}

// mustSeal reports whether the read has to seal its time before it reports an expiry in p. rd may be nil.
func (rd *pendingRead) mustSeal(p *partition.Partition) bool {
	if rd == nil {
		return true
	}
	// A read that may be stale may also run ahead of the writes that its replica has yet to apply.
	mayBeStale := func(b *readBarrier) bool {
		isWeak := b.level == wire.Local || (b.level > wire.Lease && !p.Leads())
		return b.partition == p && (isWeak || b.err != nil)
	}
	return rd.sealedAt == 0 && !slices.ContainsFunc(rd.barriers, mayBeStale)
}

// awaitSeal arranges for a deferred read to resume once it has sealed the time now. On a follower, the
// read fails instead, with an error that redirects it to the leader.
func (rd *pendingRead) awaitSeal(now int64) {
	data := rd.reader.service
	partitions := slices.DeleteFunc(rd.partitions(), func(p *partition.Partition) bool { return !rd.mustSeal(p) })
	rd.sealedAt = now
	data.Background.Go(func() {
		rd.waitErr = data.SealExpiry(partitions, now)
		rd.reply.Done()
	})
}

// partitions returns a new list of the partitions that a deferred read may access.
func (rd *pendingRead) partitions() (list []*partition.Partition) {
	data := rd.reader.service
	switch isScan := rd.request.Form == request.NativeQuery; {
	case isScan && rd.route.Partition != nil:
		return []*partition.Partition{rd.route.Partition}
	case isScan:
		return slices.Clone(data.Present())
	}
	for key := range rd.request.Keys() {
		if p := data.Partitions[rd.route.Slots.Of(key)]; !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}
