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
	"github.com/prakashpandey/vegadb/internal/tools/archive"
	"github.com/prakashpandey/vegadb/internal/types"
)

// FromArchive returns the change log in an archive. It needs no running cluster.
func FromArchive(r *archive.Reader) *Past {
	return &Past{Source: r, Inventory: r.Inventory, Ends: r.Ends, events: archivedEvents{r}, archive: r}
}

// Latest returns the target with all writes that the change log has.
func Latest() Target { return Target{time: math.MaxInt64} }

// archivedEvents has the flushes and swaps of an archive, as commands.
type archivedEvents struct{ *archive.Reader }

func (a archivedEvents) Read(_ context.Context, partition int, after uint64) (changelog.Page, error) {
	page, err := a.ReadEvents(partition, after)
	if err == nil {
		err = redo.AsCommands(types.Table(), &page)
	}
	return page, err
}

// lateInArchive returns the partitions whose base snapshot may have a part of a transaction after the cut. The
// records cannot tell, because the other parts may never have been uploaded. So each base snapshot lists what it
// needs.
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

// completeIn returns a time in unix ms: the state has each write to a partition that was acknowledged before it and
// before the target, unless that write follows a transaction that another partition lacks.
func (p *Plan) completeIn(partition int) int64 {
	return max(p.past.archive.Complete(partition), p.splitAt[partition])
}

// Complete returns the last moment that all partitions of an archive have: the state has each write that was
// acknowledged before it. A transaction that one partition lacks was acknowledged after the moment of that
// partition, and so were the writes that wait for it. limited is false if the state reaches its target.
func (p *Plan) Complete() (moment time.Time, limited bool) {
	complete := p.target.time
	for _, c := range p.Cut {
		if p.past.archive != nil {
			complete = min(complete, p.completeIn(c.Partition))
		}
	}
	return time.UnixMilli(complete).UTC(), complete < p.target.time
}

// Describe names the state that the plan restores.
func (p *Plan) Describe() string {
	moment, limited := p.Complete()
	switch {
	case !limited && p.Time.IsZero():
		return "the state at the beginning"
	case !limited:
		return "the state after the write of " + archive.FormatTime(p.Time.UnixMilli())
	case moment.UnixMilli() == 0:
		return "a state that may lack any write of some partitions"
	}
	text := "the state of " + archive.FormatTime(moment.UnixMilli()) + " (the last moment that all partitions have"
	if p.Time.After(moment) {
		text += "; some have later writes, up to " + archive.FormatTime(p.Time.UnixMilli())
	}
	return text + ")"
}

// usualDelay is more than the partitions of an archive differ while all uploads work.
const usualDelay = 5 * time.Second

// Warning explains why the state from an archive may not be what the operator expects; "": there is no reason.
func (p *Plan) Warning() string {
	warning := p.lagWarning()
	if p.past.archive != nil && p.past.archive.LacksReports {
		return strings.TrimSpace("the archive lacks reports in progress/, so this state may lack the newest writes. " +
			"If the archive has ever forked, the state may also mix its timelines. " + warning)
	}
	return warning
}

// lagWarning names the partitions of an archive that end long before the others; "": there are none.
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
		"because their uploads have failed, or their objects are lost", archive.FormatTime(moment.UnixMilli()), behind)
}

// BaseSize returns the entries and the bytes of the snapshots that a plan of an archive reads.
func (p *Plan) BaseSize() (entries uint64, bytes int64) {
	for _, b := range p.bases {
		whole := p.past.archive.Base(b)
		entries += whole.Entries
		bytes += whole.Bytes
	}
	return entries, bytes
}
