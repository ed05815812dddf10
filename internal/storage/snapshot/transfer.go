package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// OpenForSend opens the published snapshot at path so that it can be sent to another node
// unchanged. It returns the file's contents, its size in bytes and its metadata. The caller must
// close f, which remains readable even if the snapshot is pruned.
//
// OpenForSend verifies only the header, footer and state, and leaves the rest to the receiver. If
// the receiver reports corruption, the caller should call Verify on the file.
func OpenForSend(fs vfs.FS, path string) (f io.ReadCloser, size int64, meta Meta, err error) {
	r, err := openReader(fs, path)
	if err != nil {
		return nil, 0, Meta{}, err
	}
	if err := r.readState(context.Background()); err != nil {
		r.Close()
		return nil, 0, Meta{}, err
	}
	return &outgoing{io.NewSectionReader(r.f, 0, r.size), r.f}, r.size, r.h.Meta, nil
}

// outgoing reads a file from the beginning, regardless of any earlier reads.
type outgoing struct {
	*io.SectionReader
	io.Closer
}

// WriteForSend writes src as a snapshot for another node or a backup, and returns a reader for it.
// Unlike [Write], it never publishes or syncs the file, so it does not delay the log or other users
// of the disk. The file is removed when f is closed, or by [Clean] after a crash.
func WriteForSend(
	ctx context.Context, fs vfs.FS, dir string, m Meta, src Source, o WriteOptions,
) (f io.ReadCloser, info Info, err error) {
	fail := func(err error) (io.ReadCloser, Info, error) {
		return nil, Info{}, fmt.Errorf("snapshot: write group %d at index %d for sending: %w", m.Group, m.Index, err)
	}
	tmp := tempPath(dir, m)
	info, err = writeFile(ctx, fs, tmp, newHeader(m, &o), src, &o, 0)
	if err != nil {
		return fail(discard(fs, tmp, err))
	}
	file, err := fs.Open(tmp)
	if err != nil {
		return fail(discard(fs, tmp, err))
	}
	return &outgoing{io.NewSectionReader(file, 0, info.Bytes), &transient{file, fs, tmp}}, info, nil
}

// transient is a file that is removed when it is closed.
type transient struct {
	vfs.File
	fs   vfs.FS
	path string
}

// Close closes and removes the file. It is not an error if Drop has already removed it.
func (t *transient) Close() error { return discard(t.fs, t.path, t.File.Close()) }

// tempPath returns a unique, randomized path for a temporary snapshot file.
func tempPath(dir string, m Meta) string {
	var tag [8]byte
	rand.Read(tag[:]) // never fails
	return filepath.Join(dir, receivedName(m.Group, m.Index, tag))
}

// ReceiveOptions configures Receive. All fields are optional.
type ReceiveOptions struct {
	// DutyCycle limits the CPU time spent verifying the received file.
	DutyCycle *DutyCycle
	// BeforePublish is called once the file is complete, verified and durable under its temporary
	// name. info includes State, and info.Path is the temporary name. If BeforePublish returns an
	// error, the file is removed instead of published.
	BeforePublish func(ctx context.Context, info Info) error
}

// Receive reads a snapshot that another node sent using OpenForSend, stores it in dir, and
// publishes it in the same way as Write. It reads at most size bytes from r.
//
// If Receive succeeds, the file is durable under its final name. It replaces any existing file for
// the same group and index, which must have the same contents. If Receive fails, the file does not
// exist, unless the only failure was syncing the directory. If the data is corrupt or is not a
// supported snapshot, the error matches ErrCorrupt or ErrVersion.
//
// If check is not nil, Receive calls it with the header's contents before writing anything. State
// and Entries are not yet known at that point. check must reject a snapshot that does not belong
// here, such as one with the wrong group, cluster or partition count, or with an index that is too
// old.
//
// Receive checks ctx only between reads, so a caller that cancels ctx must also unblock any pending
// Read on r.
func Receive(
	ctx context.Context,
	fs vfs.FS,
	dir string,
	r io.Reader,
	size int64,
	check func(Meta) error,
	o ReceiveOptions,
) (Info, error) {
	in := &incoming{fs: fs, dir: dir, r: r, size: size, o: &o}
	if err := in.begin(check); err != nil {
		return Info{}, fmt.Errorf("snapshot: receive into %s: %w", dir, err)
	}
	info, err := in.finish(ctx)
	if err != nil {
		return Info{}, discard(fs, in.tmp,
			fmt.Errorf("snapshot: receive group %d at index %d into %s: %w", in.h.Group, in.h.Index, dir, err))
	}
	if err := fs.SyncDir(dir); err != nil {
		return Info{}, fmt.Errorf("snapshot: publish %s: %w", info.Path, err)
	}
	return info, nil
}

// incoming holds the state of one call to Receive.
type incoming struct {
	fs   vfs.FS
	dir  string
	r    io.Reader
	size int64
	o    *ReceiveOptions

	rawHeader [headerBytes]byte
	h         header
	tmp       string // the file's path until it is published
}

// begin reads the header, calls check and chooses the temporary file name. It does not write
// anything.
func (in *incoming) begin(check func(Meta) error) error {
	if in.size < headerBytes+footerBytes {
		return fmt.Errorf("%d bytes were announced; the header and footer alone need %d",
			in.size, headerBytes+footerBytes)
	}
	if err := in.read(in.rawHeader[:], 0); err != nil {
		return err
	}
	var err error
	in.h, err = decodeHeader("the snapshot from the other node", in.rawHeader[:])
	if err != nil {
		return err
	}
	if check != nil {
		if err := check(in.h.Meta); err != nil {
			return err
		}
	}
	in.tmp = tempPath(in.dir, in.h.Meta)
	return nil
}

// read fills b with the next bytes from the sender. off is their offset in the file, and is used
// only in error messages.
func (in *incoming) read(b []byte, off int64) error {
	n, err := io.ReadFull(in.r, b)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("the sender stopped after %d of %d bytes: %w", off+int64(n), in.size, io.ErrUnexpectedEOF)
	case err != nil:
		return fmt.Errorf("after %d of %d bytes: %w", off+int64(n), in.size, err)
	}
	return nil
}

// finish writes the file, verifies it by reading it back, and renames it to its final name.
func (in *incoming) finish(ctx context.Context) (Info, error) {
	if err := in.writeFile(ctx); err != nil {
		return Info{}, err
	}
	info, err := verify(ctx, in.fs, in.tmp, in.o.DutyCycle)
	if err != nil {
		return Info{}, err
	}
	if in.o.BeforePublish != nil {
		if err := in.o.BeforePublish(ctx, info); err != nil {
			return Info{}, err
		}
	}
	info.Path = filepath.Join(in.dir, FileName(in.h.Group, in.h.Index))
	return info, in.fs.Rename(in.tmp, info.Path)
}

// writeFile stores the incoming data in the temporary file and syncs it.
func (in *incoming) writeFile(ctx context.Context) error {
	f, err := in.fs.Create(in.tmp)
	if err != nil {
		return err
	}
	err = in.copyTo(ctx, f)
	if err == nil {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// copyTo copies the entire incoming file to f, syncing periodically.
func (in *incoming) copyTo(ctx context.Context, f vfs.File) error {
	buf := make([]byte, min(in.size, readChunkBytes))
	have := copy(buf, in.rawHeader[:]) // begin has already read the header
	unsynced := 0
	for off := int64(0); off < in.size; {
		n := int(min(int64(len(buf)), in.size-off))
		if err := in.read(buf[have:n], off+int64(have)); err != nil {
			return err
		}
		have = 0
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := f.Write(buf[:n]); err != nil {
			return err
		}
		off += int64(n)
		unsynced += n
		if unsynced >= syncEveryBytes && off < in.size {
			unsynced = 0
			if err := f.Sync(); err != nil {
				return err
			}
		}
	}
	return nil
}
