package archive

import (
	"context"
	"fmt"
	"io"
	"time"
)

const (
	// maxBaseAge is the age from which a partition with new records gets a base snapshot, so that old objects can go.
	maxBaseAge = 24 * time.Hour
	// minBaseAge limits the base snapshots of a partition with many writes.
	minBaseAge = 5 * time.Minute
	// The records after a base snapshot weigh their bytes, but each object at least minWeight, because each request has
	// a price and a delay. Below minBaseWeight they are not worth a base snapshot.
	minWeight     = 64 << 10
	minBaseWeight = 64 << 20
	// basePause follows each attempt, because a node whose disk is full may get one gap after another.
	basePause = 3 * time.Second
)

// baseUploads is the state of a partition's base snapshots. A snapshot is uploaded by a separate goroutine, so that
// the records do not wait for it.
type baseUploads struct {
	newest  baseName
	weight  int64           // of the records after it, at the last check
	result  chan baseResult // nil: no upload runs
	waiting *Base           // its snapshot is uploaded, but not all records before it are
	err     error           // of the last upload
	endedAt time.Time
}

type baseResult struct {
	base Base
	err  error
}

func (b *baseUploads) busy() bool { return b.result != nil || b.waiting != nil }

// lacksBase reports whether the newest records reach back neither to the partition's beginning nor to a base snapshot.
func (u *uploader) lacksBase() bool {
	return !u.startsAtBeginning && (u.bases.newest.at == 0 || u.bases.newest.file.index < u.from)
}

// isChildWithoutBase reports whether the partition began with a split, and has no base snapshot yet. Until it
// has one, its parent's base snapshots from after the split are useless, and the parent may have no others.
func (u *uploader) isChildWithoutBase() bool {
	return u.bases.newest.at == 0 && u.partition >= u.marker.Partitions
}

// wantsBase returns the lowest index of a snapshot that is worth an upload; 0: none is.
func (u *uploader) wantsBase() (atLeast uint64) {
	if u.lacksBase() || u.isChildWithoutBase() {
		return u.from
	}
	base := u.bases.newest
	age := time.Duration(u.node.Now()-max(base.at, u.marker.Begun.UnixMilli())) * time.Millisecond
	_, keep := u.node.ArchiveSettings()
	if u.cursor > base.file.index && age >= min(keep/2, maxBaseAge) {
		return u.cursor
	}
	// A restore should not read more records than keys, and a check should need few listings. The node may have a
	// snapshot from the second half of these records.
	heavy := u.bases.weight >= max(base.bytes, minBaseWeight) && age >= minBaseAge
	if heavy || len(u.chapters) >= maxChapters {
		half := (u.cursor - max(base.file.index, u.from)) / 2
		return max(u.cursor-half, u.chapters[len(u.chapters)/2].start)
	}
	return 0
}

// advanceBaseUpload takes the next step towards a new base snapshot. It does not wait for the upload of a snapshot.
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
	if b.waiting != nil && (b.waiting.Index <= u.cursor || !leads) {
		if b.waiting.Index <= u.cursor {
			if err := u.putJSON(basePath(u.partition, b.waiting.name()), b.waiting); err != nil {
				return err
			}
			b.newest = b.waiting.name()
			b.weight = 0
			for len(u.chapters) > 1 && u.chapters[1].start <= b.newest.file.index {
				u.chapters = u.chapters[1:]
			}
		}
		b.waiting = nil
	}
	if b.busy() || !leads || u.stops() || time.Since(b.endedAt) < basePause {
		return nil
	}
	if atLeast := u.wantsBase(); atLeast > 0 {
		result := make(chan baseResult, 1)
		b.result = result
		u.all.Go(func() {
			base, err := u.uploadSnapshot(u.partition, atLeast)
			if err != nil {
				err = fmt.Errorf("upload a base snapshot of partition %d: %w", u.partition, err)
			}
			result <- baseResult{base, err}
		})
	}
	return nil
}

func (s *session) uploadSnapshot(partition int, atLeast uint64) (Base, error) {
	if err := s.take(s.baseSemaphore); err != nil {
		return Base{}, err
	}
	defer func() { <-s.baseSemaphore }()
	opened, f, err := s.node.OpenNewest(s.ctx, partition, atLeast)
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

// copyAll copies a file of this size, unless ctx ends.
func copyAll(ctx context.Context, out io.Writer, in io.ReaderAt, size int64) error {
	const step = 1 << 20
	for at := int64(0); at < size; at += step {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := io.CopyN(out, io.NewSectionReader(in, at, step), min(step, size-at)); err != nil {
			return err
		}
	}
	return nil
}
