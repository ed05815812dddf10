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

// syncEveryBytes is the maximum number of bytes of a file that are written but not synced.
const syncEveryBytes = 32 << 20

// nextEntries is the number of entries requested from the view at a time: enough to make the cost of the
// call small per entry, few enough to stay in the processor's cache.
const nextEntries = 256

// Source is the view to write, for example a *store.TableView. Next returns the next entries in dst[:0], valid
// until the next call; an empty result means the end.
type Source interface {
	Next(dst []store.Entry) []store.Entry
}

// cancellable is a Source that is a *store.TableView, or embeds one.
type cancellable interface {
	AllowCancel()
	Cancelled() bool
	Spills() bool
}

// ErrNoMemory ends a write whose view has grown too large.
var ErrNoMemory = errors.New("the values that changed during the snapshot have used up the memory limit of the " +
	"container; try again, or lower memory-limit")

// WriteOptions configure Write. All fields are optional.
type WriteOptions struct {
	// Pacer limits the rate of writing. All writes should share one.
	Pacer *Pacer
	// DutyCycle limits the share of a core that the writing uses.
	DutyCycle *DutyCycle
	// Memory counts the old values that the view keeps. While they take memory that the process needs, DutyCycle
	// does not apply, nor does Pacer while they make writes wait. If they use it up, the write fails with ErrNoMemory.
	Memory *store.Memory
	// BeforePublish is called when the file is complete and durable under its temporary name. An error
	// prevents the publication. The node uses it to make the log durable up to the snapshot's index: if a
	// snapshot were ahead of the durable log, a power cut would leave a gap between them.
	BeforePublish func(context.Context) error
	// Now returns the wall clock time for Info.Created; nil leaves Created zero.
	Now func() time.Time
}

// Write writes img as the snapshot of m.Group at m.Index in dir, and publishes it. When it returns nil, the
// file is durable under its final name, and the caller may truncate the log. After an error the file does
// not exist, with one exception: if only syncing the directory failed, the complete file may exist, which
// does no harm. After any error the caller must keep the log.
//
// Write leaves out entries that had expired at m.Timestamp, unless m.KeepExpired is set. No later
// command can see them, because log time never goes back. Write does not close the view; a nil
// view has no entries. m.State must not change during the call.
func Write(ctx context.Context, fs vfs.FS, dir string, m Meta, img Source, o WriteOptions) (Info, error) {
	path := filepath.Join(dir, FileName(m.Group, m.Index))
	tmp := path + tmpSuffix
	info, err := writeFile(ctx, fs, tmp, newHeader(m, &o), img, &o, syncEveryBytes)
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

// newHeader returns the header of a new snapshot.
func newHeader(m Meta, o *WriteOptions) header {
	h := header{Meta: m, version: formatVersion, stateBytes: uint32(min(len(m.State), MaxStateBytes+1))}
	if o.Now != nil {
		h.created = o.Now().UnixMilli()
	}
	return h
}

// discard removes a temporary file because of err, and returns err. This also frees its space, which helps
// if err was a full disk.
func discard(fs vfs.FS, tmp string, err error) error {
	if rerr := fs.Remove(tmp); rerr != nil && !errors.Is(rerr, os.ErrNotExist) {
		return errors.Join(err, rerr)
	}
	return err
}

// writeFile writes the whole file under its temporary name and syncs it, also in between after every
// syncEvery bytes. If syncEvery is 0, it never syncs.
func writeFile(
	ctx context.Context,
	fs vfs.FS,
	tmp string,
	h header,
	img Source,
	o *WriteOptions,
	syncEvery int64,
) (Info, error) {
	if h.stateBytes > MaxStateBytes {
		return Info{}, fmt.Errorf("the group's state takes %d bytes, the limit is %d", len(h.State), MaxStateBytes)
	}
	f, err := fs.Create(tmp)
	if err != nil {
		return Info{}, err
	}
	info, err := encode(ctx, f, h, img, o, syncEvery)
	return info, cmp.Or(err, f.Close())
}

// output is a file that is being written.
type output interface {
	io.Writer
	Sync() error
}

// unsynced is an output without a disk.
type unsynced struct{ io.Writer }

func (unsynced) Sync() error { return nil }

// Encode writes the bytes that Write would store. m has no State. The result has no Path.
func Encode(ctx context.Context, out io.Writer, m Meta, img Source) (Info, error) {
	var o WriteOptions
	return encode(ctx, unsynced{out}, newHeader(m, &o), img, &o, 0)
}

func encode(ctx context.Context, f output, h header, img Source, o *WriteOptions, syncEvery int64) (Info, error) {
	w, err := newFileWriter(ctx, f, h, o, syncEvery)
	if err == nil {
		err = w.addState(h.State)
	}
	if err == nil && img != nil {
		err = w.addAll(img)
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

// addAll writes all entries of the view.
func (w *fileWriter) addAll(img Source) error {
	scratch := make([]store.Entry, nextEntries)
	view, isView := img.(cancellable)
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
		if hurry := level >= footprint.Low || (isView && view.Spills()); !hurry {
			if err := w.duty.Rest(w.ctx); err != nil {
				return err
			}
		}
		batch := img.Next(scratch)
		if isView && view.Cancelled() {
			return ErrNoMemory
		}
		if len(batch) == 0 {
			return nil
		}
		for i := range batch {
			e := &batch[i]
			// Strictly before: the entry is then expired whether or not the exact millisecond counts as
			// expired.
			if e.ExpireAt != 0 && e.ExpireAt < w.h.Timestamp && !w.h.KeepExpired {
				if e.Part != store.NextPart {
					w.foot.expired++
				}
				continue
			}
			w.maxKind = max(w.maxKind, e.Kind)
			w.payload += int64(len(e.Key) + len(e.Value))
			if err := w.add(e); err != nil {
				return err
			}
		}
	}
}
