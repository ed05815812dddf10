package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// This file determines which history an archive describes, and detects forks. A fork occurs when
// two different histories are uploaded to one archive, for example because someone started a copy
// of the data directories.
//
// Each server process chooses a timeline ID at startup, and the log entries that it appends belong
// to that timeline. Two logs that have the same timeline at some index are identical up to that
// index. Each process also uploads a report that holds a head for each of its partitions: the last
// archived index, and the timeline of each index (the Lineage).
//
// Those histories are per partition, but a restore needs a single timeline for the whole cluster.
// The reports are therefore first sorted into groups. A group consists of the processes that ran
// together, from one full startup of the cluster until the next time that all nodes were down. A
// later group continues an earlier one if its logs include everything that the earlier group
// archived. If no group continues all of the others, the archive has a fork.
//
// For example, group A archives a partition up to index 100 and shuts down. Group B restarts from
// the same data and writes 101 to 150, so B continues A. Group C then starts from a copy of A's
// data and writes its own 101 to 120. C also continues A, but neither B nor C continues the other,
// so the user must choose between them.

// ErrFork is returned if an archive contains several timelines and none has been chosen.
var ErrFork = errors.New("has forked")

// A timeline is either a single group of processes, or a group together with all the earlier groups
// that it continues.
type timeline struct {
	reports []*report // newest report first
	// named is the report of the most recently started process, which gives the timeline its name.
	// The name of any other process in the group selects the same timeline.
	named  *report
	heads  map[int]head
	others []*timeline // groups that this timeline does not continue
}

// groupReports partitions reports into groups, newest first. A report joins a group if it shares a
// boot number with one of the members and its logs do not diverge from the group's. Each process
// picks a random boot number and also reports the numbers of the peers that it has heard from, so a
// shared number shows that two processes ran in the same cluster.
func groupReports(reports []*report) (groups []*timeline) {
	reports = slices.SortedFunc(slices.Values(reports), func(a, b *report) int { return cmp.Compare(b.Time, a.Time) })
	for len(reports) > 0 {
		g := &timeline{heads: map[int]head{}}
		boots := map[uint64]bool{}
		belongs := func(r *report) bool {
			_, forked := g.forkFrom(r.Heads)
			return !forked && slices.ContainsFunc(r.Boots, func(boot uint64) bool { return boots[boot] })
		}
		// Start the group with the newest remaining report. Each new member can add boot numbers,
		// so search all remaining reports again until none belongs.
		for next := 0; next >= 0; next = slices.IndexFunc(reports, belongs) {
			for _, boot := range reports[next].Boots {
				boots[boot] = true
			}
			g.add(reports[next])
			reports = slices.Delete(reports, next, next+1)
		}
		groups = append(groups, g)
	}
	return groups
}

// add adds a process's report to the group, keeping the most advanced head for each partition.
func (t *timeline) add(r *report) {
	t.reports = append(t.reports, r)
	if t.named == nil || r.Started > t.named.Started {
		t.named = r
	}
	for partition, h := range r.Heads {
		if known := t.heads[partition]; h.Index > known.Index ||
			(h.Index == known.Index && h.Complete >= known.Complete) {
			t.heads[partition] = h
		}
	}
}

// forkFrom finds the first partition in which t's log diverges from heads, and returns the last
// position that the two have in common.
func (t *timeline) forkFrom(heads map[int]head) (last changelog.Cursor, forked bool) {
	for _, partition := range slices.Sorted(maps.Keys(heads)) {
		if index, forked := t.heads[partition].forkFrom(heads[partition]); forked {
			return changelog.Cursor{Partition: partition, Index: index}, true
		}
	}
	return last, false
}

func (t *timeline) has(process changelog.Timeline) bool {
	return slices.ContainsFunc(t.reports, func(r *report) bool { return r.Timeline == process })
}

// isRivalOf reports whether one of t's processes saw one of other's archiving different writes
// while it was running (see report.Rivals).
func (t *timeline) isRivalOf(other *timeline) bool {
	return slices.ContainsFunc(t.reports, func(r *report) bool { return slices.ContainsFunc(r.Rivals, other.has) })
}

// continues reports whether t extends the history of earlier: its logs agree with everything that
// earlier archived, and the two are not rivals.
func (t *timeline) continues(earlier *timeline) bool {
	for partition, h := range earlier.heads {
		if !t.heads[partition].has(h.Index, h.Lineage.At(h.Index)) {
			return false
		}
	}
	return !t.isRivalOf(earlier) && !earlier.isRivalOf(t)
}

// endsOnSingleNode reports whether the archive of any partition ends while the node was still
// standalone, before it gained peers.
func (t *timeline) endsOnSingleNode() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(t.heads)), func(h head) bool { return h.Single })
}

// newest returns the sorted paths of the newest revision in functionsDir or setupDir. There may be
// several, because every leader of partition 0 uploads its own copy.
func (t *timeline) newest(dir string) (paths []string) {
	for _, r := range t.reports {
		paths = append(paths, r.Functions, r.Setup)
	}
	return newestRevision(slices.DeleteFunc(paths, func(path string) bool { return !strings.HasPrefix(path, dir) }))
}

// newestRevision filters paths down to those with the highest revision.
func newestRevision(paths []string) []string {
	slices.Sort(paths)
	var revision string
	if len(paths) > 0 {
		// A path has the form DIRECTORY/REVISION-PROCESS with a zero-padded revision, so the last
		// one has the highest revision.
		revision, _, _ = strings.Cut(paths[len(paths)-1], "-")
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !strings.HasPrefix(path, revision) })
}

// timelineEndingAt returns the timeline that ends with the group last, by merging in every group
// that it continues.
func timelineEndingAt(last *timeline, groups []*timeline) *timeline {
	t := &timeline{reports: slices.Clone(last.reports), named: last.named, heads: maps.Clone(last.heads)}
	for _, g := range groups {
		switch {
		case g == last:
		case t.continues(g):
			t.reports = append(t.reports, g.reports...)
			heads := maps.Clone(g.heads) // kept where no later process has reported
			maps.Copy(heads, t.heads)
			t.heads = heads
		default:
			t.others = append(t.others, g)
		}
	}
	return t
}

// groupOf returns the group that contains the named process, or nil if the process has no report.
func groupOf(process string, groups []*timeline) *timeline {
	for _, g := range groups {
		if slices.ContainsFunc(g.reports, func(r *report) bool { return r.Timeline.String() == process }) {
			return g
		}
	}
	return nil
}

func isAbandoned(r *report) bool { return r.Abandoned }

// currentGroups is like groupReports, but ignores abandoned processes.
func currentGroups(reports []*report) []*timeline {
	return groupReports(slices.DeleteFunc(slices.Clone(reports), isAbandoned))
}

// choose returns the timeline with the given name. If name is empty, it returns the archive's only
// timeline, or an ErrFork that lists the candidates.
func (s store) choose(reports []*report, name string) (*timeline, error) {
	if name != "" {
		groups := groupReports(reports)
		if g := groupOf(name, groups); g != nil {
			return timelineEndingAt(g, groups), nil
		}
		return nil, fmt.Errorf("%s has no timeline %s", s.root, name)
	}
	groups := currentGroups(reports)
	if len(groups) == 0 {
		return &timeline{}, nil
	}
	// Look for a group that continues all the others. If there is none, ends collects the tip of
	// each branch for the error message.
	var ends []*timeline
	for _, g := range groups {
		t := timelineEndingAt(g, groups)
		if t.others == nil {
			return t, nil
		}
		if !slices.ContainsFunc(ends, func(end *timeline) bool { return end.has(g.named.Timeline) }) {
			ends = append(ends, t)
		}
	}
	text := ""
	for _, t := range ends {
		r := t.named
		text += fmt.Sprintf("\n  timeline %v: node %s started at %s and ran until at least %s",
			r.Timeline, r.Addr, FormatTime(r.Started), FormatTime(t.reports[0].Time))
		if last, forked := t.forkFrom(ends[0].heads); forked {
			text += fmt.Sprintf("; it diverges from the first timeline after index %d of partition %d",
				last.Index, last.Partition)
		}
	}
	return nil, fmt.Errorf("%s %w: a copy of the data was started, or the data was rolled back%s",
		s.root, ErrFork, text)
}

// Choose resolves a fork by marking every timeline except the named one as abandoned. From then on,
// readers and nodes use the chosen timeline. An abandoned timeline can still be opened by name
// until its objects expire. If one of its processes is still running, the fork reappears.
func Choose(ctx context.Context, dir backup.Folder, name string) error {
	if _, err := readMarker(dir); err != nil {
		return err
	}
	s := store{root: dir}
	reports, _, err := s.readReports(ctx)
	if err != nil {
		return err
	}
	chosen, err := s.choose(reports, name)
	if err != nil {
		return err
	}
	return forEach(ctx, len(reports), func(i int) error {
		r := reports[i]
		if abandon := !chosen.has(r.Timeline); abandon != r.Abandoned {
			r.Abandoned = abandon
			return s.putJSON(r.path(), r)
		}
		return nil
	})
}
