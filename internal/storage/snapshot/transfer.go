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

// OpenForSend opens the published snapshot at path, to send it to another node unchanged. size is the
// length in bytes. Header, footer and state have been verified; the receiver verifies the rest. If the
// receiver reports damage, the caller should call Verify on this file. The file may be pruned meanwhile.
// The caller closes f.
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

// outgoing reads a file from its beginning, independent of earlier reads.
type outgoing struct {
	*io.SectionReader
	io.Closer
}

// WriteForSend writes img as a snapshot for another node or a backup. It works like [Write], but the file keeps
// its temporary name and is never synced, so that it delays neither the log nor other users of the disk.
// Closing f removes the file; after a crash [Clean] does.
func WriteForSend(
	ctx context.Context, fs vfs.FS, dir string, m Meta, img Source, o WriteOptions,
) (f io.ReadCloser, info Info, err error) {
	fail := func(err error) (io.ReadCloser, Info, error) {
		return nil, Info{}, fmt.Errorf("snapshot: write group %d at index %d to send it: %w", m.Group, m.Index, err)
	}
	tmp := temporary(dir, m)
	info, err = writeFile(ctx, fs, tmp, newHeader(m, &o), img, &o, 0)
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

// Close implements io.Closer. Drop may already have removed the file.
func (t *transient) Close() error { return discard(t.fs, t.path, t.File.Close()) }

// temporary returns a path for a temporary snapshot file, with a random part.
func temporary(dir string, m Meta) string {
	var tag [8]byte
	rand.Read(tag[:]) // never fails
	return filepath.Join(dir, receivedName(m.Group, m.Index, tag))
}

// ReceiveOptions configure Receive. All fields are optional.
type ReceiveOptions struct {
	// DutyCycle limits the share of a core that the reception uses.
	DutyCycle *DutyCycle
	// BeforePublish is called when the file is complete, verified, and durable under its temporary name.
	// info includes State, and Path is that name. After an error, the file is removed instead of published.
	BeforePublish func(ctx context.Context, info Info) error
}

// Receive reads a snapshot of size bytes from r, as sent with OpenForSend on another node, into dir, and
// publishes it like Write. When it returns nil, the file is durable under its final name. It replaces a
// file of the same group and index: both have the same state. After an error the file does not
// exist, except, as with Write, when the directory could not be synced.
//
// Receive calls check (optional) with the data of the header before it writes anything. State and Entries
// are not known then. check must refuse a snapshot that is not wanted here: another group, cluster or
// number of partitions, or an index that is too old. Receive never reads more than size bytes. If the data
// is damaged or is not a snapshot, the error matches ErrCorrupt or ErrVersion.
//
// Receive checks ctx between reads. The caller that cancels ctx must also make a pending Read of r return.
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

// incoming is one file that is being received.
type incoming struct {
	fs   vfs.FS
	dir  string
	r    io.Reader
	size int64
	o    *ReceiveOptions

	front [headerBytes]byte
	h     header
	tmp   string // path until it is published
}

// begin reads the header, calls check and chooses the file name. It writes nothing.
func (in *incoming) begin(check func(Meta) error) error {
	if in.size < headerBytes+footerBytes {
		return fmt.Errorf("%d bytes were announced; header and footer alone take %d", in.size, headerBytes+footerBytes)
	}
	if err := in.read(in.front[:], 0); err != nil {
		return err
	}
	var err error
	in.h, err = decodeHeader("the snapshot from the other node", in.front[:])
	if err != nil {
		return err
	}
	if check != nil {
		if err := check(in.h.Meta); err != nil {
			return err
		}
	}
	in.tmp = temporary(in.dir, in.h.Meta)
	return nil
}

// read fills b with the bytes at offset off of the file.
func (in *incoming) read(b []byte, off int64) error {
	n, err := io.ReadFull(in.r, b)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("the sender ended after %d of %d bytes: %w", off+int64(n), in.size, io.ErrUnexpectedEOF)
	case err != nil:
		return fmt.Errorf("after %d of %d bytes: %w", off+int64(n), in.size, err)
	}
	return nil
}

// finish writes the file, verifies it by reading it back, and renames it.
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

// copyTo writes the whole file to f, and syncs it in steps.
func (in *incoming) copyTo(ctx context.Context, f vfs.File) error {
	buf := make([]byte, min(in.size, readChunkBytes))
	have := copy(buf, in.front[:]) // these bytes were already read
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
