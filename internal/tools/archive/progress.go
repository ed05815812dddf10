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

// head records how far the archive has a partition.
type head struct {
	Index   uint64
	Lineage changelog.Lineage
	// Complete is a time in unix ms: each write that was acknowledged before it has an index up to Index.
	Complete int64
	Single   bool // the node was not part of a cluster
}

// has reports whether the log of the head has an index on a timeline. A head without a lineage has every log.
func (h head) has(index uint64, timeline changelog.Timeline) bool {
	return h.Lineage == nil || h.Lineage.At(index) == timeline
}

// forkFrom returns the last index that two heads have in common. forked is false if one continues the other.
func (h head) forkFrom(other head) (index uint64, forked bool) {
	index = min(h.Index, other.Index)
	for _, b := range slices.Concat(h.Lineage, other.Lineage) {
		mine := h.Lineage.At(b.From)
		theirs := other.Lineage.At(b.From)
		if b.From <= index && mine != theirs && min(mine, theirs) != 0 {
			index = b.From - 1
			forked = true
		}
	}
	return index, forked
}

// report is the progress of a process, which uploads it once a second.
type report struct {
	changelog.Process
	Started, Time int64        // unix ms
	Heads         map[int]head // of the partitions that it leads, or has led
	Functions     string       // the path of the libraries that it has uploaded last
	VersionOffset wire.VersionOffset
	// Rivals are the processes with writes that this one lacked while it was running. Without them, the writes of
	// a copy would seem to continue the log of an idle original.
	Rivals []changelog.Timeline
	// Abandoned is set by Choose. A process that still runs takes that back with its next upload.
	Abandoned bool
}

func (r *report) path() string { return progressDir + "/" + r.Timeline.String() }

// reportAttempts allows for a process that replaces its report during the download.
const reportAttempts = 5

// readReports returns the reports, and an error for each damaged one.
func (s store) readReports(ctx context.Context) (reports []*report, damaged []error, err error) {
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
			if unlessDamaged(errs[i]) == nil {
				return nil
			}
		}
		return errs[i]
	})
	for i := range all {
		if errs[i] == nil {
			reports = append(reports, &all[i])
		} else if !errors.Is(errs[i], os.ErrNotExist) { // the cluster deletes outdated reports
			damaged = append(damaged, errs[i])
		}
	}
	return reports, damaged, err
}

func isTemporary(name string) bool { return strings.Contains(name, ".") }
