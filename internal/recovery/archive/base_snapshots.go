package archive

import (
	"context"
	"fmt"
	"io"
	"time"
)

// This file decides when a partition needs a new base snapshot, and uploads it. A restore loads a
// base snapshot and replays the change log records that follow it. A new one is needed when the
// archived records have a gap, when replaying them would take too long, or when the current one is
// so old that it keeps expired objects from being deleted.
//
// A base snapshot consists of two objects: the data file, which is uploaded first, and a
// descriptor, which makes it visible to readers.
//
// The decisions depend on two log indexes that the partition's uploader maintains: the archive
// contains every record in the range (u.from, u.cursor]. For example, if that range is (500, 900],
// a base snapshot at index 600 can restore any state from 600 to 900. A snapshot at 400 cannot,
// because records 401 to 500 may be missing.

const (
	// maxBaseAge is the age at which a base snapshot is replaced if the partition has newer
	// records. A fresh base snapshot allows old objects to be deleted.
	maxBaseAge = 24 * time.Hour
	// minBaseAge keeps a write-heavy partition from uploading base snapshots too often.
	minBaseAge = 5 * time.Minute
	// The weight of the records after a base snapshot estimates the cost of replaying them. It is
	// their size in bytes, except that each object counts as at least minWeight, because every
	// request adds a fee and latency. Records that weigh less than minBaseWeight in total do not
	// justify a new base snapshot.
	minWeight     = 64 << 10
	minBaseWeight = 64 << 20
	// minBaseInterval is the minimum delay between base snapshot uploads. It is needed because a
	// node with a full disk can produce one gap after another.
	minBaseInterval = 3 * time.Second
)

// baseUploads tracks a partition's base snapshots. Each snapshot is uploaded on its own goroutine
// so that it does not hold up the records.
type baseUploads struct {
	// newest identifies the latest published base snapshot. Its time, newest.at, is zero if there
	// is none.
	newest  baseName
	weight  int64           // weight of later records at the last check
	result  chan baseResult // nil if no upload is running
	waiting *Base           // uploaded, but waiting for earlier records
	err     error           // result of the last upload
	endedAt time.Time
}

type baseResult struct {
	base Base
	err  error
}

func (b *baseUploads) busy() bool { return b.result != nil || b.waiting != nil }

// needsBase reports whether the newest records cannot be restored, because their unbroken run
// reaches back to neither a base snapshot nor the start of the partition.
func (u *uploader) needsBase() bool {
	return !u.startsAtBeginning && (u.bases.newest.at == 0 || u.bases.newest.file.index < u.from)
}

// isChildWithoutBase reports whether the partition was created by a split and does not have a base
// snapshot yet. (Such partitions are numbered from marker.Partitions, the initial partition count.)
// Until it has one, the base snapshots that its parent took after the split are unusable, because
// they no longer contain the child's keys, and they may be the only ones that the parent has.
func (u *uploader) isChildWithoutBase() bool {
	return u.bases.newest.at == 0 && u.partition >= u.marker.Partitions
}

// wantsBase decides whether to upload a new base snapshot. It returns the lowest acceptable
// snapshot index, or 0 if no snapshot is needed.
func (u *uploader) wantsBase() (minIndex uint64) {
	if u.needsBase() || u.isChildWithoutBase() {
		return u.from
	}
	base := u.bases.newest
	age := time.Duration(u.node.Now()-max(base.at, u.marker.Begun.UnixMilli())) * time.Millisecond
	_, retention := u.node.ArchiveSettings()
	// Replace an aging base snapshot, so that retention can eventually delete it and its records.
	if u.cursor > base.file.index && age >= min(retention/2, maxBaseAge) {
		return u.cursor
	}
	// Take a new base snapshot if a restore would have to read more records than snapshot data, or
	// if the periodic check has too many chapters (directories of record objects) to list. Any
	// snapshot from the second half of those records will do, and the node may already have one.
	heavy := u.bases.weight >= max(base.bytes, minBaseWeight) && age >= minBaseAge
	if heavy || len(u.chapters) >= maxChapters {
		half := (u.cursor - max(base.file.index, u.from)) / 2
		return max(u.cursor-half, u.chapters[len(u.chapters)/2].start)
	}
	return 0
}

// advanceBaseUpload drives the upload of base snapshots without blocking on it. It collects the
// result of a finished upload, writes the snapshot's descriptor once the records up to its index
// are archived, and starts a new upload if one is needed.
func (u *uploader) advanceBaseUpload(leads bool) error {
	b := &u.bases
	select {
	case r := <-b.result:
		b.result = nil
		b.err = r.err
		b.endedAt = time.Now()
		if r.err == nil {
			b.waiting = &r.base
		}
	default:
	}
	// Publish the uploaded snapshot once the records have caught up with it. If they have not and
	// this node is no longer the leader, abandon it.
	if b.waiting != nil && (b.waiting.Index <= u.cursor || !leads) {
		if b.waiting.Index <= u.cursor {
			if err := u.putJSON(basePath(u.partition, b.waiting.name()), b.waiting); err != nil {
				return err
			}
			b.newest = b.waiting.name()
			b.weight = 0
			// Chapters that end before the new snapshot are no longer part of the newest restore
			// point.
			for len(u.chapters) > 1 && u.chapters[1].start <= b.newest.file.index {
				u.chapters = u.chapters[1:]
			}
		}
		b.waiting = nil
	}
	if b.busy() || !leads || u.isStopping() || time.Since(b.endedAt) < minBaseInterval {
		return nil
	}
	if minIndex := u.wantsBase(); minIndex > 0 {
		result := make(chan baseResult, 1)
		b.result = result
		u.wg.Go(func() {
			base, err := u.uploadSnapshot(u.partition, minIndex)
			if err != nil {
				err = fmt.Errorf("upload a base snapshot of partition %d: %w", u.partition, err)
			}
			result <- baseResult{base, err}
		})
	}
	return nil
}

// uploadSnapshot uploads the data file of a partition snapshot whose index is at least minIndex. It
// returns the snapshot's descriptor, which the caller writes later.
func (s *session) uploadSnapshot(partition int, minIndex uint64) (Base, error) {
	if err := s.acquire(s.baseSemaphore); err != nil {
		return Base{}, err
	}
	defer func() { <-s.baseSemaphore }()
	opened, f, err := s.node.OpenNewest(s.ctx, partition, minIndex)
	base := Base(opened)
	if err != nil {
		return Base{}, err
	}
	defer f.Close()
	base.At = s.node.Now()
	base.Holder = uint32(s.process)
	err = s.write(basePath(partition, base.name().file), func(out io.Writer) error {
		return copyAll(s.ctx, out, f, base.Bytes)
	})
	if err == nil {
		s.uploaded.Add(uint64(base.Bytes))
	}
	return base, err
}

// copyAll copies size bytes from in to out, stopping early if ctx is canceled.
func copyAll(ctx context.Context, out io.Writer, in io.ReaderAt, size int64) error {
	const step = 1 << 20
	for offset := int64(0); offset < size; offset += step {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := io.CopyN(out, io.NewSectionReader(in, offset, step), min(step, size-offset)); err != nil {
			return err
		}
	}
	return nil
}
