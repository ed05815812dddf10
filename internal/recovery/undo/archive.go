package undo

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file supports restoring from an archive, which is an uploaded copy of the change log.
// Partitions upload independently, so their logs may end at different times. The code here
// determines up to which time the restored state is complete, and explains any shortfall to the
// operator. The package documentation defines the terms target, cut and base snapshot.

// FromArchive returns the change log stored in an archive. It does not require a running cluster.
func FromArchive(r *archive.Reader) *Past {
	return &Past{Source: r, Inventory: r.Inventory, Ends: r.Ends, events: archivedEvents{r}, archive: r}
}

// Latest returns a target that includes every write in the change log.
func Latest() Target { return Target{time: math.MaxInt64} }

// archivedEvents reads an archive's flushes and swaps, converted to commands.
type archivedEvents struct{ *archive.Reader }

func (a archivedEvents) Read(_ context.Context, partition int, after uint64) (changelog.Page, error) {
	page, err := a.ReadEvents(partition, after)
	if err == nil {
		err = redo.AsCommands(types.Table(), &page)
	}
	return page, err
}

// lateInArchive returns the partitions whose base snapshot may contain part of a transaction that
// is after the cut. This cannot be determined from the records, because the transaction's other
// parts may never have been uploaded. Instead, each archived base snapshot lists the positions that
// the other partitions must reach.
func (p *Plan) lateInArchive() (late []int) {
	cut := byPartition(p.Cut)
	unmet := func(need changelog.Cursor) bool { return !archive.Reaches(cut[need.Partition], need) }
	for partition, b := range p.bases {
		if slices.ContainsFunc(p.past.archive.Base(b).Needs, unmet) {
			late = append(late, partition)
		}
	}
	return late
}

// completeIn returns the time, in Unix milliseconds, up to which a partition is complete. The state
// contains every write to the partition that was acknowledged before both that time and the target,
// unless the write follows a transaction that is missing from another partition.
func (p *Plan) completeIn(partition int) int64 {
	return max(p.past.archive.Complete(partition), p.splitAt[partition])
}

// Complete returns the latest time up to which all partitions of an archive are complete, so that
// the state contains every write acknowledged before it. limited is false if the state is complete
// all the way to its target.
//
// The minimum over all partitions is a safe answer. A transaction that is missing from one
// partition was acknowledged after that partition's time, and so were any writes that had to wait
// for that transaction.
func (p *Plan) Complete() (moment time.Time, limited bool) {
	complete := p.target.time
	for _, c := range p.Cut {
		if p.past.archive != nil {
			complete = min(complete, p.completeIn(c.Partition))
		}
	}
	return time.UnixMilli(complete).UTC(), complete < p.target.time
}

// Describe returns a human-readable description of the state that the plan restores.
func (p *Plan) Describe() string {
	moment, limited := p.Complete()
	switch {
	case !limited && p.Time.IsZero():
		return "the state at the beginning"
	case !limited:
		return "the state after the write at " + archive.FormatTime(p.Time.UnixMilli())
	case moment.UnixMilli() == 0:
		return "a state in which some partitions may be missing any of their writes"
	}
	text := "the state as of " + archive.FormatTime(moment.UnixMilli()) + " (the last moment that all partitions have"
	if p.Time.After(moment) {
		text += "; some have later writes, up to " + archive.FormatTime(p.Time.UnixMilli())
	}
	return text + ")"
}

// usualDelay is an upper bound on how far an archive's partitions lag behind each other when all
// uploads are working.
const usualDelay = 5 * time.Second

// Warning explains why a state restored from an archive may not be what the operator expects. It
// returns "" if there is no cause for concern.
func (p *Plan) Warning() string {
	warning := p.lagWarning()
	if p.past.archive != nil && p.past.archive.MissingReports {
		return strings.TrimSpace("the archive is missing reports in progress/, " +
			"so this state may not include the latest writes. " +
			"If the archive has ever forked, the state may also mix its timelines. " + warning)
	}
	return warning
}

// lagWarning returns a warning that lists the partitions whose archived logs end long before the
// others, or "" if there are none.
func (p *Plan) lagWarning() string {
	moment, limited := p.Complete()
	if !limited {
		return ""
	}
	newest := p.Time.UnixMilli()
	for _, c := range p.Cut {
		newest = max(newest, p.completeIn(c.Partition))
	}
	var behind []int
	for _, c := range p.Cut {
		if p.completeIn(c.Partition) < min(newest, p.target.time)-usualDelay.Milliseconds() {
			behind = append(behind, c.Partition)
		}
	}
	if behind == nil {
		return ""
	}
	return fmt.Sprintf("writes from %s on may be left out: the partitions %v end long before the others, "+
		"because their uploads failed or their objects were lost", archive.FormatTime(moment.UnixMilli()), behind)
}

// BaseSize returns the total number of entries and bytes in the plan's base snapshots. The plan
// must come from an archive.
func (p *Plan) BaseSize() (entries uint64, bytes int64) {
	for _, b := range p.bases {
		base := p.past.archive.Base(b)
		entries += base.Entries
		bytes += base.Bytes
	}
	return entries, bytes
}
