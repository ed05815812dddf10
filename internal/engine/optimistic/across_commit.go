package optimistic

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// lookUpSessions answers the jobs that were executed before, those whose replies have no room, and those
// whose predecessor is neither executed nor earlier in the batch. The error is errRunAgain then.
//
// The partitions check the first point again when they vote. The predecessor needs no second check: an
// executed write stays executed, and the batch is committed after this lookup.
func (b *batch) lookUpSessions() (err error) {
	var lookups []remote.Lookup
	var asking []int // for each lookup, the index of its job
	for i, j := range b.jobs {
		// A job that only reads needs no entry. But it may share one, and its repetition is a conflict then.
		if !j.storesReply() || j.readOnly && j.conflicts == 0 {
			continue
		}
		own := remote.Lookup{Partition: j.sessionPartition, Session: j.key, ReplyBytes: len(j.replyToStore())}
		own.Session.After = 0
		lookups, asking = append(lookups, own), append(asking, i)
		if j.key.After != 0 && !mutant.On(mutant.OrphanAcross) {
			other := b.ws.runner.Partitions[j.request.Frame.AfterPartition]
			lookups, asking = append(lookups, remote.Lookup{Partition: other, Session: j.key}), append(asking, i)
		}
	}
	if err := b.ws.view.LookUp(lookups); err != nil {
		return err
	}
	for n, i := range asking {
		switch j, l := b.jobs[i], &lookups[n]; {
		case !j.storesReply(): // its first lookup has answered it
		case l.Session.After != 0 && (l.New || slices.ContainsFunc(b.jobs[:i], j.follows)):
		case !l.New:
			j.answerWith(&l.Result)
			err = errRunAgain
		case !l.ReplyFits && j.exceedReplyBudget():
			err = errRunAgain
		}
	}
	return err
}

// prepareEntries commits the entries of the jobs by two-phase commit.
func (b *batch) prepareEntries() error {
	parts := b.entries()
	var indexes []uint64
	if len(b.jobs) == 1 && b.jobs[0].request.Tracker != nil {
		indexes = make([]uint64, len(parts))
	}
	err := b.ws.view.Commit(parts, b.ws.listed, indexes)
	b.countCommit(err)
	b.outcomes = make([]commitOutcome, len(indexes))
	for i, index := range indexes {
		b.outcomes[i].partition, b.outcomes[i].index = parts[i].Partition, index
	}
	refusal, refused := errors.AsType[*wire.Error](err)
	switch {
	case errors.Is(err, coordinator.ErrConflict), refused && refusal.Status == wire.VersionMismatch:
		return errConflict
	case refused && refusal.Status == wire.TooLarge:
		return wal.ErrTooLarge
	case refused && refusal.Status == wire.NoSpace:
		return wal.ErrNoSpace
	case refused && refusal.Status == wire.MemoryLimit:
		return memory.ErrLimit
	case refused && refusal.Status == wire.ReadOnly:
		return standby.ErrReadOnly
	}
	return err
}

// reads returns the used keys for the second step of a read.
func (v *clusterView) reads() []remote.Read {
	ws := v.ws
	reads := make([]remote.Read, len(ws.used))
	for i := range ws.used {
		k := &ws.used[i]
		reads[i] = remote.Read{Key: k.key, Partition: k.Partition.Number, Version: k.version}
	}
	return reads
}

// confirmAll is confirmReads for Coordinated jobs.
func (b *batch) confirmAll() error {
	ws := b.ws
	// If the clocks disagree about an expiry, only an entry with the time of the batch ends the conflicts.
	hopeless := func(j *job) bool { return j.conflicts > 2*reservePartitionsAfter }
	if len(ws.used) > 0 && slices.ContainsFunc(b.jobs, hopeless) {
		if err := b.prepareEntries(); !errors.Is(err, standby.ErrReadOnly) {
			return err
		}
	}
	_, current, err := ws.view.Confirm(ws.view.reads(), ws.listed)
	switch {
	case err != nil, current:
		return err
	case ws.view.HasStalls() && slices.ContainsFunc(b.jobs, ws.view.needsStalled):
		return remote.ErrStalled
	}
	return errConflict
}

func (v *clusterView) needsStalled(j *job) bool {
	for partition := range j.partitions(v.Slots) {
		if v.DelayOf(partition) != nil {
			return true
		}
	}
	return false
}

// confirmEach is the second step for TwoStep jobs. They do not depend on each other, so only those with a
// changed key run again. It moves the others to the front, and returns their number.
func (b *batch) confirmEach() (ended int) {
	ws := b.ws
	ws.dropCopies(true)
	var stale map[string]bool
	var err error
	if slices.ContainsFunc(b.jobs, func(j *job) bool { return j.request.Level != wire.Local }) {
		stale, _, err = ws.view.Confirm(ws.view.reads(), false)
	}
	return b.moveToFront(len(b.jobs), func(j *job) bool {
		failure := err
		changed := len(stale) > 0 && slices.ContainsFunc(j.used, func(key string) bool { return stale[key] })
		if failure == nil && changed && j.outcome == outcomeOpen {
			if j.delayIfStalled(ws.view) {
				return false
			}
			j.conflicts++
			if j.conflicts < maxReadAttempts {
				return false
			}
			failure = request.ErrNeedsCoordinator
		}
		ws.runner.endJobs([]*job{j}, nil, 0, failure)
		return true
	})
}
