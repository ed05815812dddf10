package archive

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file defines the progress reports that server processes upload to the archive. Readers use
// them to learn how far each partition has been archived, and on which timeline. A timeline
// identifies one branch of a log's history, so two logs that assign different timelines to the same
// index have diverged.

// A head records how much of one partition's log has been archived.
type head struct {
	Index uint64
	// Lineage maps each index of the log to its timeline. It is a list of branches, each of which
	// holds a timeline and the index (From) at which the log switched to it.
	Lineage changelog.TimelineHistory
	// Complete is a time in Unix milliseconds. Every write that was acknowledged before that time
	// has an index of at most Index.
	Complete int64
	Single   bool // the node was not part of a cluster
}

// has reports whether the given index belongs to the given timeline in h's log. A head without a
// timeline history matches everything.
func (h head) has(index uint64, timeline changelog.Timeline) bool {
	return h.Lineage == nil || h.Lineage.At(index) == timeline
}

// forkFrom returns the last index that the two logs have in common, and reports whether they
// diverge after it. They do not diverge if one log simply extends the other.
//
// For example, suppose that both logs start on timeline A and reach index 20, but only one of them
// switches to timeline B at index 11. They then hold different writes from 11 on, and forkFrom
// returns 10, true. If the log that stayed on A had ended at index 10, there would be no fork.
func (h head) forkFrom(other head) (index uint64, forked bool) {
	index = min(h.Index, other.Index)
	// Two histories can start to differ only where one of them begins a new branch, so check each
	// branch's first index. A timeline of 0 means that a history does not go back that far, which
	// is no evidence of a fork.
	for _, b := range slices.Concat(h.Lineage, other.Lineage) {
		timeline := h.Lineage.At(b.From)
		otherTimeline := other.Lineage.At(b.From)
		if b.From <= index && timeline != otherTimeline && min(timeline, otherTimeline) != 0 {
			index = b.From - 1
			forked = true
		}
	}
	return index, forked
}

// A report describes the archiving progress of one server process, which uploads it once a second.
type report struct {
	changelog.Process
	Started, Time int64        // in Unix ms
	Heads         map[int]head // for the partitions that it leads or has led
	Functions     string       // path of the last function libraries uploaded
	Setup         string       `json:",omitempty"` // path of the last users and settings uploaded
	VersionOffset wire.VersionOffset
	// Rivals lists the processes that archived writes unknown to this process while it was running,
	// each identified by the timeline that it chose at startup. Suppose that a copy of the cluster
	// is started and receives writes while the original is idle. The copy's logs extend the
	// original's, so without this list they would look like a continuation rather than a fork.
	Rivals []changelog.Timeline
	// Abandoned is set by Choose on the reports of rejected timelines. A process that is still
	// running clears it with its next upload.
	Abandoned bool
}

func (r *report) path() string { return progressDir + "/" + r.Timeline.String() }

// reportAttempts is the number of times to try reading a report, since its process may replace it
// in the middle of the download.
const reportAttempts = 5

// readReports downloads all reports. It returns the valid ones, plus one error for each report that
// is corrupt.
func (s store) readReports(ctx context.Context) (reports []*report, corrupt []error, err error) {
	names, err := s.folder(progressDir).List()
	if err != nil {
		return nil, nil, err
	}
	names = slices.DeleteFunc(names, isTemporary)
	all := make([]report, len(names))
	errs := make([]error, len(names))
	err = forEach(ctx, len(names), func(i int) error {
		for range reportAttempts {
			errs[i] = s.getJSON(progressDir+"/"+names[i], &all[i])
			// Retry only storage errors. A corrupt or missing report is handled below.
			if ignoreLost(errs[i]) == nil {
				return nil
			}
		}
		return errs[i]
	})
	for i := range all {
		if errs[i] == nil {
			reports = append(reports, &all[i])
		} else if !errors.Is(errs[i], os.ErrNotExist) {
			// A missing report is not an error, because the cluster deletes outdated reports.
			corrupt = append(corrupt, errs[i])
		}
	}
	return reports, corrupt, err
}

// isTemporary reports whether name belongs to an unfinished upload. It applies only to folders
// whose regular object names contain no dot.
func isTemporary(name string) bool { return strings.Contains(name, ".") }
