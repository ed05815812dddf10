// Package vfs defines the virtual file system through which VegaDB reads and writes its files.
// Because all access goes through an [FS], the same code can run on a real disk, in memory, or on a
// disk with injected faults. There are three implementations:
//
//   - [OS] returns the operating system's file system.
//   - [NewMem] returns an in-memory file system that tracks which data has been synced.
//     [Mem.CrashClone] returns the state in which a power failure could leave it. [Mem.CutPower]
//     does the same and also disables the original, for use while the code under test is still
//     running.
//   - [Inject] wraps an FS and calls a hook before each operation. The hook can count the
//     operation, delay it or make it fail.
//
// For example, a test can write a file, simulate a power failure and check what survived:
//
//	fs := vfs.NewMem()
//	writeFile(fs, "a")          // without Sync
//	after := fs.CrashClone(nil) // the disk after a power failure
//	_, err := after.Open("a")   // returns os.ErrNotExist
//
// # Crash model
//
// [Mem] simulates a power failure according to these rules:
//
//   - A file's contents and size as of the last successful [File.Sync] always survive.
//   - For later writes, each 512-byte sector may or may not survive, independently of other sectors
//     and of the order of the writes. If the file grew, the new size may survive without the data,
//     which then reads as zeros.
//   - Creating, renaming or removing a file is durable once [FS.SyncDir] has returned for its
//     directory. Until then, each such change may or may not survive, independently of the others.
//     A rename is atomic.
//   - Syncing a file does not make its directory entry durable, and syncing a directory does not
//     make the contents of its files durable.
//
// This model guarantees less than current journaling file systems do, so code that is correct under
// it is also correct on them.
//
// # Portability
//
// Unix allows several operations that Windows does not. [Mem] rejects them with [ErrNotPortable],
// so that tests and simulations find them on every platform:
//
//   - removing or renaming a file that is locked or open for writing,
//   - renaming a file over one that is open,
//   - renaming a directory that contains an open file,
//   - syncing a file that is open only for reading, and
//   - creating a name that contains one of the characters <>:"|?*, or ends in a period or a space.
//
// A file that is open only for reading may be removed or renamed, and remains readable.
//
// # Limitations
//
// The interface does not support permissions, links or memory mapping, because VegaDB does not need
// them.
package vfs
