package vfs

import (
	"bytes"
	"io"
	"os"
	"slices"
	"syscall"
)

// memNode holds a file's contents independently of its names, like an inode. It is guarded by
// Mem.mu.
type memNode struct {
	data     []byte     // current contents
	durable  []byte     // contents guaranteed to survive a power failure
	pending  []memWrite // changes since the last Sync, oldest first
	links    int        // number of current directory entries for the file
	open     int        // number of open handles
	writers  int        // number of those handles that permit writing
	released bool       // the file was deleted and its space released
}

// memWrite is a change to a file. It writes data at off or, if data is nil, resizes the file to
// size.
type memWrite struct {
	off  int64
	data []byte
	size int64
}

// apply applies the change to contents and returns the result.
func (w memWrite) apply(contents []byte) []byte {
	if w.data == nil {
		return setLen(contents, w.size)
	}
	if end := w.off + int64(len(w.data)); end > int64(len(contents)) {
		contents = setLen(contents, end)
	}
	copy(contents[w.off:], w.data)
	return contents
}

// setLen truncates b or extends it with zeros, so that its length is n.
func setLen(b []byte, n int64) []byte {
	if n <= int64(len(b)) {
		return b[:n]
	}
	return append(b, make([]byte, n-int64(len(b)))...)
}

// applyWrite applies w to the current contents of n and records it as unsynced. It returns ENOSPC
// if the change would exceed the size limit. The caller must hold m.mu.
func (m *Mem) applyWrite(n *memNode, w memWrite) error {
	end := w.size
	if w.data != nil {
		end = max(w.off+int64(len(w.data)), int64(len(n.data)))
	}
	grow := end - int64(len(n.data))
	if grow > 0 && m.used+grow > m.limit {
		return syscall.ENOSPC
	}
	n.data = w.apply(n.data)
	n.pending = append(n.pending, w)
	if !n.released {
		m.used += grow
	}
	return nil
}

func (m *Mem) resize(n *memNode, size int64) error {
	if size == int64(len(n.data)) {
		return nil
	}
	return m.applyWrite(n, memWrite{size: size})
}

// sync makes the pending writes durable.
func (n *memNode) sync() {
	for _, w := range n.pending {
		n.durable = w.apply(n.durable)
	}
	n.pending = nil
}

// memFile is an open file handle. Handles for the same file share a memNode, but each has its own
// offset for Read and Write.
type memFile struct {
	fs     *Mem
	node   *memNode
	name   string
	write  bool
	off    int64 // guarded by fs.mu
	closed bool  // guarded by fs.mu
	direct bool  // guarded by fs.mu; see BypassCache
}

func (f *memFile) Name() string { return f.name }

// use calls do with the file system's lock held, after checking that the handle permits the
// operation. It wraps any error other than io.EOF with op and the file's name.
func (f *memFile) use(op string, write bool, do func() error) (err error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	switch {
	case f.fs.poweredOff:
		err = ErrPowerCut
	case f.closed:
		err = os.ErrClosed
	case write && !f.write:
		err = syscall.EBADF
	default:
		err = do()
	}
	if err == nil || err == io.EOF {
		return err
	}
	return pathError(op, f.name, err)
}

func (f *memFile) Read(p []byte) (n int, err error) {
	err = f.use("read", false, func() error {
		n = f.node.readAt(p, f.off)
		f.off += int64(n)
		if n == 0 && len(p) > 0 {
			return io.EOF
		}
		return nil
	})
	return n, err
}

func (n *memNode) readAt(p []byte, off int64) int {
	return copy(p, n.data[min(off, int64(len(n.data))):])
}

func (f *memFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.use("read", false, func() error {
		if off < 0 {
			return syscall.EINVAL
		}
		if n = f.node.readAt(p, off); n < len(p) {
			return io.EOF
		}
		return nil
	})
	return n, err
}

func (f *memFile) Write(p []byte) (int, error) {
	err := f.use("write", true, func() error {
		err := f.writeAt(p, f.off)
		if err == nil {
			f.off += int64(len(p))
		}
		return err
	})
	return written(p, err)
}

// written returns the result of a Write or WriteAt call. Writes are all or nothing, so the count is
// len(p) or zero.
func written(p []byte, err error) (int, error) {
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	return written(p, f.use("write", true, func() error {
		if off < 0 {
			return syscall.EINVAL
		}
		return f.writeAt(f.padded(p, off), off)
	}))
}

func (f *memFile) writeAt(p []byte, off int64) error {
	if len(p) == 0 {
		return nil
	}
	return f.fs.applyWrite(f.node, memWrite{off: off, data: bytes.Clone(p)})
}

func (f *memFile) Sync() error {
	return f.use("sync", false, func() error {
		if !f.write {
			return notPortable("the file is open only for reading")
		}
		f.node.sync()
		return nil
	})
}

func (f *memFile) Truncate(size int64) error {
	return f.use("truncate", true, func() error {
		if size < 0 {
			return syscall.EINVAL
		}
		return f.fs.resize(f.node, size)
	})
}

// Allocate implements [File] by growing the file, since Mem counts a file's whole size as used.
func (f *memFile) Allocate(off, n int64) error {
	return f.use("allocate", true, func() error {
		if off < 0 || n <= 0 {
			return syscall.EINVAL
		}
		return f.fs.resize(f.node, max(off+n, int64(len(f.node.data))))
	})
}

func (f *memFile) Size() (size int64, err error) {
	err = f.use("size", false, func() error {
		size = int64(len(f.node.data))
		return nil
	})
	return size, err
}

func (f *memFile) Close() error {
	return f.use("close", false, func() error {
		f.closed = true
		f.node.open--
		if f.write {
			f.node.writers--
		}
		f.fs.release(f.node)
		return nil
	})
}

func (f *memFile) BypassCache() {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.direct = true
}

// padded simulates the zero padding of a direct write. It returns p extended with zeros to the end
// of its last block, or p itself if the padding would not change the file. The caller must hold
// fs.mu.
func (f *memFile) padded(p []byte, off int64) []byte {
	end := int(off) + len(p)
	if !f.direct || len(p) == 0 || end > len(f.node.data) {
		return p
	}
	rest := f.node.data[end:min(wholeBlocks(end), len(f.node.data))]
	// The rest of the block already consists of zeros.
	if bytes.Count(rest, []byte{0}) == len(rest) {
		return p
	}
	return slices.Concat(p, make([]byte, len(rest)))
}
