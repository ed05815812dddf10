package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// openOnce opens a file. Unlike os.Open, it allows a file that is open only for reading to be
// removed or renamed, so that a slow reader cannot prevent the node from freeing disk space.
func openOnce(name string, flag int) (*os.File, error) {
	if flag != os.O_RDONLY {
		return os.OpenFile(name, flag, filePerm)
	}
	path, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	// FILE_FLAG_BACKUP_SEMANTICS is required to open a directory.
	handle, err := windows.CreateFile(path, windows.GENERIC_READ, shareAll, nil, windows.OPEN_EXISTING,
		windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	return os.NewFile(uintptr(handle), name), nil
}

// remove removes a file or an empty directory. It uses os.Root, which requests POSIX semantics: the
// name disappears immediately, rather than when the last reader closes the file.
func remove(name string) error {
	name = filepath.Clean(name)
	parent, err := os.OpenRoot(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer parent.Close()
	err = retryWhileInUse(func() error { return parent.Remove(filepath.Base(name)) })
	if err != nil {
		return pathError("remove", name, errors.Unwrap(err)) // report the complete path
	}
	return nil
}

func rename(oldname, newname string) error {
	return retryWhileInUse(func() error { return os.Rename(oldname, newname) })
}

// retryWhileInUse retries an operation for up to a second while it fails because the file is open.
// Virus scanners and search indexers briefly open the files that other programs have just written.
func retryWhileInUse(operation func() error) error {
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		err := operation()
		inUse := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !inUse || time.Since(start) > time.Second {
			return err
		}
	}
}

// allocate implements File.Allocate by growing the file, for which NTFS reserves blocks without
// writing to them. If the file system creates a hole instead, allocate restores the old size and
// reports that it is unsupported.
func allocate(f *os.File, off, n int64) error {
	before, err := f.Stat()
	if err != nil || off+n <= before.Size() {
		return err
	}
	if err := f.Truncate(off + n); err != nil {
		return err
	}
	var info struct { // FILE_STANDARD_INFO
		allocated int64
		_         [2]int64
	}
	err = windows.GetFileInformationByHandleEx(windows.Handle(f.Fd()), windows.FileStandardInfo,
		(*byte)(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)))
	if err == nil && info.allocated >= off+n {
		return nil
	}
	if err := f.Truncate(before.Size()); err != nil {
		return err
	}
	return pathError("allocate", f.Name(), errors.ErrUnsupported)
}

// DiskSpace measures the file system that contains dir. It takes the user's quota into account.
func DiskSpace(dir string) (space Space, err error) {
	path, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &space.Free, &space.Size, nil)
	}
	if err != nil {
		return Space{}, pathError("free space of", dir, err)
	}
	return space, nil
}

// unlockFile does nothing, because child processes do not share the handle.
func unlockFile(*os.File) error { return nil }

// lockFile locks the first byte of f. The lock is released when the handle is closed.
func lockFile(f *os.File) error {
	// The arguments 0, 1, 0 are a reserved field and the low and high halves of the length. The
	// zero Overlapped selects offset 0.
	err := windows.LockFileEx(windows.Handle(f.Fd()),
		windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// syncDir only checks that dir exists, because NTFS orders directory changes itself.
func syncDir(dir string) error {
	_, err := os.Stat(dir)
	return err
}
