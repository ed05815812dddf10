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
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

// Each partition has its own lineage, but a restore needs one timeline for the whole cluster. So the reports
// are first grouped: a group has the processes between a start of all nodes and their next stop. A later group
// continues an earlier one if its logs have all that the earlier one has archived. If no group continues all
// others, the archive has a fork.

// ErrFork means that an archive has several timelines, and that none was chosen.
var ErrFork = errors.New("has forked")

// timeline is a group of processes, or such a group together with the groups that it continues.
type timeline struct {
	reports []*report // the first one is the newest
	// named is the process that was started last. The timeline has its name, but those of the others find it, too.
	named  *report
	heads  map[int]head
	others []*timeline // the groups that it does not continue
}

// group divides reports into groups, newest first.
func group(reports []*report) (groups []*timeline) {
	reports = slices.SortedFunc(slices.Values(reports), func(a, b *report) int { return cmp.Compare(b.Time, a.Time) })
	for len(reports) > 0 {
		g := &timeline{heads: map[int]head{}}
		boots := map[uint64]bool{}
		belongs := func(r *report) bool {
			_, forked := g.forkFrom(r.Heads)
			return !forked && slices.ContainsFunc(r.Boots, func(boot uint64) bool { return boots[boot] })
		}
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

// add adds a process to a group.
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

// forkFrom returns the last common place in the first partition whose log differs from that of other heads.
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

func (t *timeline) isRivalOf(other *timeline) bool {
	return slices.ContainsFunc(t.reports, func(r *report) bool { return slices.ContainsFunc(r.Rivals, other.has) })
}

func (t *timeline) continues(earlier *timeline) bool {
	for partition, h := range earlier.heads {
		if !t.heads[partition].has(h.Index, h.Lineage.At(h.Index)) {
			return false
		}
	}
	return !t.isRivalOf(earlier) && !earlier.isRivalOf(t)
}

// endsOnSingleNode reports whether the archive of some partition ends before the node got peers.
func (t *timeline) endsOnSingleNode() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(t.heads)), func(h head) bool { return h.Single })
}

// functions returns the paths of the newest function libraries in ascending order. Each leader of partition 0 has
// uploaded its own copy.
func (t *timeline) functions() (paths []string) {
	for _, r := range t.reports {
		paths = append(paths, r.Functions)
	}
	return newestRevision(paths)
}

// newestRevision returns those paths of function libraries that have the highest revision.
func newestRevision(paths []string) []string {
	slices.Sort(paths)
	var revision string
	if len(paths) > 0 {
		revision, _, _ = strings.Cut(paths[len(paths)-1], "-")
	}
	return slices.DeleteFunc(paths, func(path string) bool { return path == "" || !strings.HasPrefix(path, revision) })
}

// follow returns the timeline that ends with one of the groups.
func follow(last *timeline, groups []*timeline) *timeline {
	t := &timeline{reports: slices.Clone(last.reports), named: last.named, heads: maps.Clone(last.heads)}
	for _, g := range groups {
		switch {
		case g == last:
		case t.continues(g):
			t.reports = append(t.reports, g.reports...)
			heads := maps.Clone(g.heads) // for the partitions that no later process has reported
			maps.Copy(heads, t.heads)
			t.heads = heads
		default:
			t.others = append(t.others, g)
		}
	}
	return t
}

// groupOf returns the group of a process; nil: it has no report.
func groupOf(process string, groups []*timeline) *timeline {
	for _, g := range groups {
		if slices.ContainsFunc(g.reports, func(r *report) bool { return r.Timeline.String() == process }) {
			return g
		}
	}
	return nil
}

func isAbandoned(r *report) bool { return r.Abandoned }

// currentGroups is group without the abandoned processes.
func currentGroups(reports []*report) []*timeline {
	return group(slices.DeleteFunc(slices.Clone(reports), isAbandoned))
}

// choose returns the timeline with a name. Without a name, the archive must have only one.
func (s store) choose(reports []*report, name string) (*timeline, error) {
	if name != "" {
		groups := group(reports)
		if g := groupOf(name, groups); g != nil {
			return follow(g, groups), nil
		}
		return nil, fmt.Errorf("%s has no timeline %s", s.root, name)
	}
	groups := currentGroups(reports)
	if len(groups) == 0 {
		return &timeline{}, nil
	}
	var ends []*timeline
	for _, g := range groups {
		t := follow(g, groups)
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
		text += fmt.Sprintf("\n  timeline %v: node %s was started at %s, and ran until at least %s",
			r.Timeline, r.Addr, FormatTime(r.Started), FormatTime(t.reports[0].Time))
		if last, forked := t.forkFrom(ends[0].heads); forked {
			text += fmt.Sprintf("; it leaves the first one after index %d of partition %d", last.Index, last.Partition)
		}
	}
	return nil, fmt.Errorf("%s %w: a copy of the data was started, or the data was set back%s", s.root, ErrFork, text)
}

// Choose ends a fork: readers and nodes take the timeline with this name from now on. The other timelines can still
// be opened by their names, until the retention deletes them. The fork returns if one of them still runs.
func Choose(ctx context.Context, dir backup.Folder, name string) error {
	if _, err := readMarker(dir); err != nil {
		return err
	}
	s := store{dir}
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
