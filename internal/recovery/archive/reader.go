package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file reads an archive for a restore. For each partition, the archive holds base snapshots,
// from which a restore starts, and objects with the change log records in an index range (after,
// last]. Each server process also uploads a progress report, which holds a head for each partition:
// the last archived index, and the timeline (branch of history) to which each index belongs.
//
// A root partition is one that the cluster was created with, as opposed to a child that was split
// off later. The roots are numbered from 0 to Roots-1.

// readAheadBytes limits the read-ahead for each partition, in compressed bytes.
const readAheadBytes = 256 << 10

// A Reader reads one timeline of an archive (one branch of the cluster's history), as it was when
// the Reader was opened. Open builds an in-memory index from the object listings and the nodes'
// progress reports, and Read downloads the records on demand. A Reader is safe for concurrent use.
type Reader struct {
	changelog.Inventory
	Ends changelog.Position // end of each partition; Cursor.Passed is not set
	// MissingReports is set if some partition does not appear in any report. Its timeline is then
	// unknown, so all of its objects are used.
	MissingReports bool
	// Cold counts the old objects that were skipped because they are in cold storage (see Verify).
	Cold int

	store
	timeline *timeline
	tracks   []*track
	problems []error // nonfatal problems found by Open
}

// A track indexes the archived objects of one partition.
type track struct {
	objects []object // sorted by range; no range contains another
	bases   []Base   // sorted by index
	end     uint64
	// complete is a time, in Unix milliseconds, before which every acknowledged write has an index
	// of at most end.
	complete int64
	// lost is set if the partition should have been archived by now, but has neither records nor a
	// base snapshot.
	lost bool

	mu         sync.Mutex
	prefetched map[object]changelog.Page // guarded by mu
	after      uint64                    // guarded by mu; argument of the previous Read
}

// Open lists the objects that belong to the named timeline of the archive in dir. If timeline is
// empty, the archive must have only one. The error matches ErrNoArchive if dir does not contain an
// archive, and ErrFork if the archive has forked and the caller must name a timeline.
func Open(ctx context.Context, dir backup.Folder, timeline string) (*Reader, error) {
	m, err := readMarker(dir)
	if err != nil {
		return nil, err
	}
	r := &Reader{Inventory: changelog.Inventory{ClusterID: m.ClusterID, Roots: m.Partitions}, store: store{root: dir}}
	// Read the reports first, so that the listings below include every object that they cover.
	reports, corrupt, err := r.readReports(ctx)
	if err != nil {
		return nil, err
	}
	r.problems = corrupt
	for _, report := range reports {
		r.VersionOffset = max(r.VersionOffset, report.VersionOffset)
	}
	r.timeline, err = r.choose(reports, timeline)
	if err != nil {
		return nil, err
	}
	count, err := r.partitions()
	if err != nil {
		return nil, err
	}
	for partition := range r.timeline.heads {
		count = max(count, min(partition+1, changelog.MaxPartitions))
	}
	for partition := range max(count, r.Roots) {
		_, reported := r.timeline.heads[partition]
		// Skip the objects of a partition that only other timelines have reported.
		foreign := !reported && slices.ContainsFunc(reports, func(r *report) bool { return r.Heads[partition].Lineage != nil })
		t := &track{}
		if !foreign {
			t, err = r.readTrack(ctx, partition)
		}
		if err != nil {
			return nil, err
		}
		r.tracks = append(r.tracks, t)
	}
	// Ignore trailing empty partitions, which may come from a split on another timeline.
	for len(r.tracks) > r.Roots && r.isMissing(len(r.tracks)-1) {
		r.tracks = r.tracks[:len(r.tracks)-1]
	}
	r.findLost()
	for partition, t := range r.tracks {
		r.Ends = append(r.Ends, changelog.Cursor{Partition: partition, Index: t.end})
		for _, s := range t.spans(partition) {
			r.Spans = append(r.Spans, s.Span)
		}
		for _, b := range t.bases {
			r.Bases = append(r.Bases, b.BaseSnapshot)
		}
	}
	return r, r.readRequests()
}

// readTrack lists and indexes the objects of one partition. Missing or corrupt objects do not cause
// an error, but are added to r.problems.
func (r *Reader) readTrack(ctx context.Context, partition int) (*track, error) {
	h := r.timeline.heads[partition]
	stored, err := r.list(partition, h)
	if err != nil {
		return nil, err
	}
	t := &track{}
	t.objects, err = r.listChapters(ctx, partition, h, stored.chapters)
	if err != nil {
		return nil, err
	}
	for _, o := range t.objects {
		t.end = o.last
		t.complete = cmp.Or(o.complete, t.complete)
	}
	bases := make([]Base, len(stored.bases))
	problems := make([]error, len(stored.bases))
	err = forEach(ctx, len(bases), func(i int) error {
		name := stored.bases[i]
		bases[i], problems[i] = r.getBase(partition, name)
		if !slices.Contains(stored.snapshots, name.file) {
			problems[i] = fmt.Errorf("%s is missing, so the archive is %w",
				r.url(basePath(partition, name.file)), backup.ErrCorrupt)
		}
		return ignoreLost(problems[i])
	})
	// An unusable base snapshot is skipped, so that a restore falls back to an older one.
	for i := range bases {
		t.end = max(t.end, stored.bases[i].file.index)
		switch {
		case errors.Is(problems[i], backup.ErrCold) && problems[len(problems)-1] == nil:
			r.Cold++
		case problems[i] != nil:
			r.problems = append(r.problems, problems[i])
		case bases[i].Raft && !h.Single && r.timeline.endsOnSingleNode():
			// This snapshot was taken in a cluster, but the archive of some other partition ends
			// earlier, when the node was still standalone. The snapshot may therefore contain part
			// of a transaction whose other parts were lost.
		default:
			t.bases = append(t.bases, bases[i])
		}
	}
	// A partition that was created by a recent split may not be in any report yet, but a root
	// partition should be.
	if h.Lineage == nil && partition < r.Roots {
		r.MissingReports = true
		r.problems = append(r.problems, fmt.Errorf("%s contains no report for partition %d",
			r.folder(progressDir), partition))
	}
	// The report's completeness time applies only if all the records that it covers are present.
	if h.Index <= t.end {
		t.complete = max(t.complete, h.Complete)
	} else {
		r.problems = append(r.problems, fmt.Errorf("partition %d is missing its newest records, from index %d to %d",
			partition, t.end+1, h.Index))
	}
	return t, err
}

// Complete returns a time, in Unix milliseconds, such that the archive contains every write to the
// partition that was acknowledged before it, apart from any gaps. It returns 0 if no such time is
// known.
func (r *Reader) Complete(partition int) int64 {
	if partition >= len(r.tracks) {
		return 0
	}
	return r.tracks[partition].complete
}

// isLost reports whether err is about an object that a restore has to do without, because it is
// missing, corrupt or in cold storage.
func isLost(err error) bool {
	return errors.Is(err, backup.ErrCorrupt) || errors.Is(err, backup.ErrCold)
}

func ignoreLost(err error) error {
	if isLost(err) {
		return nil
	}
	return err
}

// removeRedundant sorts objects by range and removes those whose records are all contained in an
// earlier object.
func removeRedundant(objects []object) []object {
	slices.SortFunc(objects, func(a, b object) int {
		return cmp.Or(cmp.Compare(a.after, b.after), cmp.Compare(b.last, a.last))
	})
	kept := objects[:0]
	for _, o := range objects {
		if len(kept) == 0 || o.last > kept[len(kept)-1].last {
			kept = append(kept, o)
		}
	}
	return kept
}

// findLost marks as lost the partitions that must exist but have no objects. It considers only root
// partitions and the children named by base snapshots, since any other partition may have been
// created by a very recent split.
func (r *Reader) findLost() {
	mark := func(partition int) {
		for partition >= len(r.tracks) && partition < changelog.MaxPartitions {
			r.tracks = append(r.tracks, &track{})
		}
		if partition >= 0 && partition < len(r.tracks) {
			t := r.tracks[partition]
			t.lost = len(t.objects) == 0 && len(t.bases) == 0
		}
	}
	for root := range r.Roots {
		mark(root)
	}
	for _, t := range r.tracks {
		for _, b := range t.bases {
			for _, child := range b.Children {
				mark(child)
			}
		}
	}
}

// isMissing reports whether the archive has no objects for the partition.
func (r *Reader) isMissing(partition int) bool {
	return partition >= len(r.tracks) || len(r.tracks[partition].objects)+len(r.tracks[partition].bases) == 0
}

// readRequests loads the flush requests that the nodes uploaded into r.Requests, without
// duplicates. They record which user issued each flush.
func (r *Reader) readRequests() error {
	names, err := r.folder(requestsDir).List()
	if err != nil {
		return err
	}
	for _, name := range names {
		if isTemporary(name) {
			continue
		}
		var requests []changelog.Request
		if err := r.getJSON(requestsDir+"/"+name, &requests); ignoreLost(err) != nil {
			return err
		} else if err != nil {
			r.problems = append(r.problems, err)
		}
		known := func(req changelog.Request) bool { return slices.Contains(r.Requests, req) }
		r.Requests = append(r.Requests, slices.DeleteFunc(requests, known)...)
	}
	return nil
}

// find returns the partition's objects, starting with the one that contains index after+1. It
// returns an empty list at the end of the archive, and a *changelog.GapError if that index is
// missing.
func (r *Reader) find(partition int, after uint64) ([]object, error) {
	if partition >= len(r.tracks) {
		return nil, nil
	}
	t := r.tracks[partition]
	rest := t.objects[sort.Search(len(t.objects), func(i int) bool { return t.objects[i].last > after }):]
	hasNext := len(rest) > 0 && rest[0].after <= after
	if t.lost || (after < t.end && !hasNext) {
		return nil, &changelog.GapError{Partition: partition, After: after}
	}
	return rest, nil
}

// Read returns the next page of the partition's records, starting with index after+1. The page is
// empty at the end of the archive. If an object is corrupt or has been deleted, the error matches
// backup.ErrCorrupt. Read implements changelog.Source.
func (r *Reader) Read(ctx context.Context, partition int, after uint64) (changelog.Page, error) {
	rest, err := r.find(partition, after)
	if len(rest) == 0 {
		return changelog.Page{After: after, Last: after}, err
	}
	t := r.tracks[partition]
	t.mu.Lock()
	defer t.mu.Unlock()
	backward := after < t.after
	t.after = after
	if _, ok := t.prefetched[rest[0]]; !ok {
		// Package undo also reads from newest to oldest, so prefetch in that direction.
		if backward {
			// rest is a suffix of t.objects, so end is the position just past rest[0]. After the
			// reversal, the requested object is first again.
			end := len(t.objects) - len(rest) + 1
			rest = slices.Clone(t.objects[max(end-maxConcurrency, 0):end])
			slices.Reverse(rest)
		}
		if err := r.readAhead(ctx, partition, rest); err != nil {
			return changelog.Page{}, err
		}
	}
	page := t.prefetched[rest[0]]
	delete(t.prefetched, rest[0])
	page.Skip(after)
	return page, nil
}

// readAhead downloads objects[0] and concurrently prefetches some of the objects that follow it.
// The caller must hold the track's mutex.
func (r *Reader) readAhead(ctx context.Context, partition int, objects []object) error {
	count := 1
	for bytes := int64(0); count < min(len(objects), maxConcurrency) &&
		bytes+objects[count].bytes <= readAheadBytes; count++ {
		bytes += objects[count].bytes
	}
	pages := make([]changelog.Page, count)
	errs := make([]error, count)
	err := forEach(ctx, count, func(i int) error {
		pages[i], errs[i] = r.getPage(partition, objects[i])
		return nil
	})
	t := r.tracks[partition]
	t.prefetched = map[object]changelog.Page{}
	for i := 0; i < count && err == nil; i++ {
		// A failed prefetch is ignored. The error resurfaces if the object is ever needed.
		if errs[i] == nil {
			t.prefetched[objects[i]] = pages[i]
		}
	}
	return cmp.Or(err, errs[0])
}

// ReadEvents is like Read, but returns only flush and swap records. It downloads an object only if
// its name shows that it contains such records.
func (r *Reader) ReadEvents(partition int, after uint64) (changelog.Page, error) {
	rest, err := r.find(partition, after)
	if len(rest) == 0 {
		return changelog.Page{After: after, Last: after}, err
	}
	if !rest[0].events {
		return changelog.Page{After: after, Last: rest[0].last}, nil
	}
	page, err := r.getPage(partition, rest[0])
	page.Skip(after)
	page.KeepEvents()
	return page, err
}

// Base returns the full descriptor for an element of Inventory.Bases, or the zero Base if b is not
// in the inventory.
func (r *Reader) Base(b changelog.BaseSnapshot) Base {
	if b.Partition < len(r.tracks) {
		for _, base := range r.tracks[b.Partition].bases {
			if base.Index == b.Index && base.Holder == b.Holder {
				return base
			}
		}
	}
	return Base{}
}

// OpenBase opens the data file of a base snapshot.
func (r *Reader) OpenBase(_ context.Context, b changelog.BaseSnapshot) (snapshot.File, error) {
	return r.open(basePath(b.Partition, snapshotOf(b)))
}

// Functions returns the newest function libraries as a FUNCTION DUMP payload, or nil if there are
// none.
func (r *Reader) Functions(context.Context) ([]byte, error) {
	payload, path, err := r.getNewest(functionsDir)
	if path == "" && err == nil {
		err = fmt.Errorf("%s is missing, so the archive is %w", r.folder(functionsDir), backup.ErrCorrupt)
	}
	if len(payload) == 0 {
		return nil, err
	}
	return payload, nil
}

// Setup returns the newest users and cluster settings. It returns the zero Setup for an archive that
// was written before cluster version 7.
func (r *Reader) Setup() (setup backup.Setup, err error) {
	text, path, err := r.getNewest(setupDir)
	if err != nil || path == "" {
		return setup, err
	}
	if json.Unmarshal(text, &setup) != nil {
		return backup.Setup{}, r.errCorrupt(path)
	}
	// The object is uploaded only when it changes, but every report confirms it.
	for _, report := range r.timeline.reports {
		if at := time.UnixMilli(report.Time).UTC(); report.Setup == path && at.After(setup.Time) {
			setup.Time = at
		}
	}
	return setup, nil
}

// getNewest downloads the newest revision in functionsDir or setupDir. path is empty if there is
// none.
func (r *Reader) getNewest(dir string) (content []byte, path string, err error) {
	paths := r.timeline.newest(dir)
	// The report from the leader of partition 0 may be missing, so fall back to a listing.
	if len(paths) == 0 {
		paths, err = r.revisions(dir)
		if err != nil {
			return nil, "", err
		}
	}
	for _, path = range newestRevision(paths) {
		content, err = r.get(path)
		if err == nil {
			break
		}
	}
	return content, path, err
}
