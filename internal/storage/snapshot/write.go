package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// syncEveryBytes is the amount of data that is written to a snapshot file between syncs.
const syncEveryBytes = 32 << 20

// nextEntries is the number of entries requested from the Source at a time. It is large enough to
// amortize the cost of the call, and small enough for the entries to stay in the CPU cache.
const nextEntries = 256

// Source supplies the entries for a snapshot. It is usually a *store.TableView. Next appends the
// next entries to dst[:0] and returns them. They are valid until the next call, and an empty result
// marks the end.
type Source interface {
	Next(dst []store.Entry) []store.Entry
}

// cancellable is implemented by a Source that is or embeds a *store.TableView.
type cancellable interface {
	AllowCancel()
	Cancelled() bool
	Spills() bool
}

// ErrNoMemory is returned when a write is aborted because its view has retained too many old
// values. A view is a point-in-time image of a table, so it must keep the old value of every key
// that is overwritten before the snapshot has read it.
var ErrNoMemory = errors.New("the container ran out of memory for the values that changed during the " +
	"snapshot; try again, or lower memory-limit")

// WriteOptions configures Write. All fields are optional.
type WriteOptions struct {
	// Pacer limits the write rate. All snapshot writes should share one Pacer.
	Pacer *Pacer
	// DutyCycle limits the CPU time spent writing.
	DutyCycle *DutyCycle
	// Memory tracks the old values that the view retains, which lets the write finish sooner when
	// memory is short. DutyCycle is ignored while those values use memory that the process needs,
	// and Pacer is ignored too while they are delaying client writes. If they exhaust the memory,
	// the write fails with ErrNoMemory.
	Memory *store.Memory
	// BeforePublish is called once the file is complete and durable under its temporary name. If it
	// returns an error, the file is not published. The node uses this hook to make the log durable
	// up to the snapshot's index, because a power failure would otherwise leave a gap between the
	// durable log and the snapshot.
	BeforePublish func(context.Context) error
	// Now returns the wall clock time for Info.Created. If it is nil, Created is zero.
	Now func() time.Time
}

// Write writes the entries from src to dir as the snapshot of m.Group at m.Index, and publishes it.
//
// If Write succeeds, the file is durable under its final name and the caller may truncate the log.
// If it fails, the caller must keep the log. The file then does not exist, unless the only failure
// was syncing the directory, in which case a complete and harmless file may remain.
//
// Unless m.KeepExpired is set, Write omits entries that had expired as of m.Timestamp. No later
// command could see them, because log time never moves backward.
//
// A nil src means that there are no entries. Write does not close src, and m.State must not be
// modified during the call.
func Write(ctx context.Context, fs vfs.FS, dir string, m Meta, src Source, o WriteOptions) (Info, error) {
	path := filepath.Join(dir, FileName(m.Group, m.Index))
	tmp := path + tmpSuffix
	info, err := writeFile(ctx, fs, tmp, newHeader(m, &o), src, &o, syncEveryBytes)
	if err == nil && o.BeforePublish != nil {
		err = o.BeforePublish(ctx)
	}
	if err == nil {
		err = fs.Rename(tmp, path)
	}
	if err != nil {
		return Info{}, discard(fs, tmp,
			fmt.Errorf("snapshot: write group %d at index %d to %s: %w", m.Group, m.Index, dir, err))
	}
	if err := fs.SyncDir(dir); err != nil {
		return Info{}, fmt.Errorf("snapshot: publish %s: %w", path, err)
	}
	info.Path = path
	return info, nil
}

// newHeader returns the header for a new snapshot.
func newHeader(m Meta, o *WriteOptions) header {
	// Clamp the length to just above the limit, so that an oversized state cannot wrap around in a
	// uint32 and escape the check in writeFile.
	h := header{Meta: m, version: formatVersion, stateBytes: uint32(min(len(m.State), MaxStateBytes+1))}
	if o.Now != nil {
		h.created = o.Now().UnixMilli()
	}
	return h
}

// discard removes a temporary file and returns err, joined with any error from the removal. Freeing
// the space helps if err was caused by a full disk.
func discard(fs vfs.FS, tmp string, err error) error {
	if rerr := fs.Remove(tmp); rerr != nil && !errors.Is(rerr, os.ErrNotExist) {
		return errors.Join(err, rerr)
	}
	return err
}

// writeFile writes a complete snapshot to the path tmp. It syncs the file after every syncEvery
// bytes and at the end. If syncEvery is 0, it never syncs.
func writeFile(
	ctx context.Context,
	fs vfs.FS,
	tmp string,
	h header,
	src Source,
	o *WriteOptions,
	syncEvery int64,
) (Info, error) {
	if h.stateBytes > MaxStateBytes {
		return Info{}, fmt.Errorf("the group's state is %d bytes, but the limit is %d", len(h.State), MaxStateBytes)
	}
	f, err := fs.Create(tmp)
	if err != nil {
		return Info{}, err
	}
	info, err := encode(ctx, f, h, src, o, syncEvery)
	return info, cmp.Or(err, f.Close())
}

// output is the destination of a snapshot that is being written.
type output interface {
	io.Writer
	Sync() error
}

// unsynced adapts a plain io.Writer to output by making Sync a no-op.
type unsynced struct{ io.Writer }

func (unsynced) Sync() error { return nil }

// Encode writes to out the same bytes that Write would store in a file. m.State is expected to be
// empty, and Path is not set in the result.
func Encode(ctx context.Context, out io.Writer, m Meta, src Source) (Info, error) {
	var o WriteOptions
	return encode(ctx, unsynced{out}, newHeader(m, &o), src, &o, 0)
}

// encode writes the header, the state, the entries and the footer to f.
func encode(ctx context.Context, f output, h header, src Source, o *WriteOptions, syncEvery int64) (Info, error) {
	w, err := newFileWriter(ctx, f, h, o, syncEvery)
	if err == nil {
		err = w.addState(h.State)
	}
	if err == nil && src != nil {
		err = w.addAll(src)
	}
	if err == nil {
		err = w.finish()
	}
	if err != nil {
		return Info{}, err
	}
	info := Info{
		Meta:    h.Meta,
		Bytes:   int64(w.foot.fileBytes),
		Created: h.created,
		Expired: w.foot.expired,
		MaxKind: w.maxKind,
		Payload: w.payload,
	}
	info.Entries = w.foot.entries
	return info, nil
}

// addAll writes all the entries from src. It throttles itself with the duty cycle, unless the old
// values that the view retains make it more important to finish quickly.
func (w *fileWriter) addAll(src Source) error {
	scratch := make([]store.Entry, nextEntries)
	view, isView := src.(cancellable)
	// Let the store cancel the view, and discard its old values, if they exhaust the memory.
	if isView && w.memory != nil {
		view.AllowCancel()
	}
	for {
		if err := w.ctx.Err(); err != nil {
			return err
		}
		level := w.memory.ViewLevel()
		if level == footprint.Exhausted {
			return ErrNoMemory
		}
		if urgent := level >= footprint.Low || (isView && view.Spills()); !urgent {
			if err := w.duty.Throttle(w.ctx); err != nil {
				return err
			}
		}
		batch := src.Next(scratch)
		if isView && view.Cancelled() {
			return ErrNoMemory
		}
		if len(batch) == 0 {
			return nil
		}
		for i := range batch {
			e := &batch[i]
			// The comparison is strict, so an omitted entry has expired regardless of whether the
			// exact millisecond counts as expired.
			if e.ExpireAt != 0 && e.ExpireAt < w.h.Timestamp && !w.h.KeepExpired {
				// Count a collection once, however many parts it has.
				if e.Part != store.NextPart {
					w.foot.expired++
				}
				continue
			}
			w.maxKind = max(w.maxKind, e.Kind)
			w.payload += int64(len(e.Key)) + e.Bytes()
			if err := w.add(e); err != nil {
				return err
			}
		}
	}
}
