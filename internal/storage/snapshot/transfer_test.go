package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file tests sending a snapshot from one node to another. Receive must either publish an
// exact, durable copy of the file (by renaming it to its final name) or leave nothing behind, even
// if the stream is corrupt, the disk fails or the power is lost.
//
// The tests use these shared helpers:
//   - newMem returns an in-memory file system, and write stores a snapshot in it. CrashClone(nil)
//     returns what would survive a power failure.
//   - testMeta(g, i) describes the snapshot of Raft group g at log index i. withState(m, n) adds n
//     bytes of state, which is the group's data other than its keys.
//   - numbered(n) supplies n small entries, and incompressible(n, size, seed) supplies n entries
//     with random values of the given size.
//   - validFiles returns small snapshot files with and without state and entries.
//   - assertNames checks that the directory contains exactly the listed files.
//   - crashEverywhere(t, setup, work, inspect) simulates a power failure at each step of work, and
//     passes the surviving files to inspect.

// send calls OpenForSend and returns the file's contents and metadata.
func send(t testing.TB, fs vfs.FS, path string) ([]byte, Meta) {
	t.Helper()
	f, size, m, err := OpenForSend(fs, path)
	check(t, err)
	defer f.Close()
	b, err := io.ReadAll(f)
	check(t, err)
	if int64(len(b)) != size {
		t.Fatalf("read %d bytes from OpenForSend, want the reported size %d", len(b), size)
	}
	return b, m
}

// receive calls Receive with b as the complete stream.
func receive(fs vfs.FS, b []byte, o ReceiveOptions) (Info, error) {
	return Receive(context.Background(), fs, testDir, bytes.NewReader(b), int64(len(b)), nil, o)
}

func TestTransfer_SnapshotArrivesAsItWasSent(t *testing.T) {
	for name, c := range map[string]struct {
		meta Meta
		src  *sliceSource
	}{
		"entries":               {testMeta(1, 40), numbered(40)},
		"state and many blocks": {withState(testMeta(3, 900), 300_000), incompressible(900, 1000, 1)},
		"the meta group":        {withState(testMeta(0, 12), 5000), &sliceSource{}},
		"empty":                 {testMeta(2, 1), &sliceSource{}},
	} {
		t.Run(name, func(t *testing.T) {
			from := newMem(t)
			to := newMem(t)
			sent := write(t, from, c.meta, c.src)
			b, meta := send(t, from, sent.Path)
			var checked Meta
			// Deliver one byte at a time, to show that it does not matter how the stream is split.
			info, err := Receive(context.Background(), to, testDir, iotest.OneByteReader(bytes.NewReader(b)), int64(len(b)), func(m Meta) error {
				checked = m
				return nil
			}, ReceiveOptions{})
			check(t, err)
			if !reflect.DeepEqual(info, sent) || !equalMeta(meta, sent.Meta) {
				t.Errorf("Write() = %+v, OpenForSend() = %+v, Receive() = %+v, want them to match", sent, meta, info)
			}
			// The check function runs when only the header has arrived, so it sees neither the
			// state nor the entry count.
			want := sent.Meta
			want.State = nil
			want.Entries = 0
			if !equalMeta(checked, want) {
				t.Errorf("check was called with %+v, want %+v", checked, want)
			}
			assertNames(t, to, FileName(c.meta.Group, c.meta.Index))
			if !bytes.Equal(readFile(t, to.CrashClone(nil), info.Path), b) {
				t.Error("after a power failure, the received file differs from the one that was sent")
			}
		})
	}
}

func TestTransfer_WriteForSendMatchesWriteAndLeavesNoFile(t *testing.T) {
	fs := newMem(t)
	to := newMem(t)
	m := withState(testMeta(3, 900), 300_000)
	published := write(t, newMem(t), m, incompressible(900, 1000, 1))
	f, written, err := WriteForSend(context.Background(), fs, testDir, m, incompressible(900, 1000, 1), WriteOptions{DutyCycle: NewDutyCycle(time.Now)})
	size := written.Bytes
	check(t, err)
	if size != published.Bytes {
		t.Errorf("WriteForSend wrote %d bytes, want %d, the same as Write", size, published.Bytes)
	}
	if infos, err := List(fs, testDir); err != nil || len(infos) != 0 {
		t.Errorf("List() = %v, %v, want no published snapshots", infos, err)
	}
	info, err := Receive(context.Background(), to, testDir, f, size, nil, ReceiveOptions{DutyCycle: NewDutyCycle(time.Now)})
	check(t, err)
	if info.Entries != published.Entries || !equalMeta(info.Meta, published.Meta) {
		t.Errorf("received %+v, want %+v", info, published)
	}
	assertNames(t, fs.CrashClone(nil)) // nothing was synced
	check(t, f.Close())
	assertNames(t, fs)
}

func TestTransfer_CleanRemovesAbandonedSend(t *testing.T) {
	fs := newMem(t)
	_, _, err := WriteForSend(context.Background(), fs, testDir, testMeta(1, 40), numbered(40), WriteOptions{})
	check(t, err)
	check(t, fs.SyncDir(testDir)) // an unrelated sync, after which the process is killed
	check(t, Clean(fs, testDir))
	assertNames(t, fs)
}

func TestTransfer_DropDoesNotDisturbSend(t *testing.T) {
	fs := newMem(t)
	f, written, err := WriteForSend(context.Background(), fs, testDir, testMeta(1, 40), numbered(40), WriteOptions{})
	size := written.Bytes
	check(t, err)
	check(t, Drop(fs, testDir, 1))
	b, err := io.ReadAll(f)
	if err != nil || int64(len(b)) != size {
		t.Errorf("read %d of %d bytes after Drop with error %v, want the whole file", len(b), size, err)
	}
	check(t, f.Close())
}

func TestTransfer_PruneDoesNotDisturbSend(t *testing.T) {
	fs := newMem(t)
	info := write(t, fs, testMeta(1, 700), incompressible(700, 1000, 1))
	want := readFile(t, fs, info.Path)
	f, _, _, err := OpenForSend(fs, info.Path)
	check(t, err)
	defer f.Close()
	half := make([]byte, len(want)/2)
	_, err = io.ReadFull(f, half)
	check(t, err)
	check(t, fs.Remove(info.Path))
	rest, err := io.ReadAll(f)
	check(t, err)
	if !bytes.Equal(append(half, rest...), want) {
		t.Error("the bytes that were sent differ from the original file")
	}
}

func TestTransfer_OpenForSendRejectsCorruptOrMissingFile(t *testing.T) {
	fs := newMem(t)
	info := write(t, fs, withState(testMeta(1, 40), 100), numbered(40))
	b := readFile(t, fs, info.Path)
	// Each copy keeps the original name, because a file with the wrong name is always rejected.
	openCopy := func() (io.ReadCloser, error) {
		fs := newMem(t)
		writeFileBytes(t, fs, info.Path, b)
		f, _, _, err := OpenForSend(fs, info.Path)
		return f, err
	}
	intact, err := openCopy()
	check(t, err)
	check(t, intact.Close())
	// Flip a bit in the header, the state and the footer, which are the parts that OpenForSend
	// verifies.
	for _, at := range []int64{20, headerBytes + blockHeaderBytes + 7, info.Bytes - 10} {
		b[at] ^= 1
		f, err := openCopy()
		b[at] ^= 1
		if !errors.Is(err, ErrCorrupt) || f != nil {
			t.Errorf("OpenForSend() with byte %d flipped = %v, want ErrCorrupt", at, err)
		}
	}
	if _, _, _, err := OpenForSend(fs, pathOf(1, 99)); err == nil {
		t.Error("OpenForSend() of a missing file succeeded, want an error")
	}
}

// For every byte offset, this test flips a bit there and separately truncates the stream there.
// Receive must fail each time and leave no files behind.
func TestTransfer_CorruptionInTransitIsRejected(t *testing.T) {
	for name, file := range validFiles(t) {
		fs := newMem(t)
		for i := range file {
			bad := bytes.Clone(file)
			bad[i] ^= 1 << (i % 8)
			if _, err := receive(fs, bad, ReceiveOptions{}); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%s: Receive() with byte %d flipped = %v, want ErrCorrupt", name, i, err)
			}
			_, err := Receive(context.Background(), fs, testDir, bytes.NewReader(file[:i]), int64(len(file)), nil, ReceiveOptions{})
			if !errors.Is(err, io.ErrUnexpectedEOF) || !strings.Contains(err.Error(), fmt.Sprintf("after %d of %d bytes", i, len(file))) {
				t.Errorf("%s: Receive() of a stream that stops after %d bytes = %v, want "+
					"io.ErrUnexpectedEOF with the position", name, i, err)
			}
			if _, err := receive(fs, file[:i], ReceiveOptions{}); err == nil {
				t.Errorf("%s: Receive() of the first %d bytes succeeded, want an error", name, i)
			}
		}
		if _, err := receive(fs, append(bytes.Clone(file), 0), ReceiveOptions{}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: Receive() with an extra byte = %v, want ErrCorrupt", name, err)
		}
		assertNames(t, fs)
	}
}

func TestTransfer_NothingBeyondTheAnnouncedSizeIsRead(t *testing.T) {
	fs := newMem(t)
	file := validFiles(t)["state and entries"]
	r := bytes.NewReader(append(bytes.Clone(file), "the next message"...))
	_, err := Receive(context.Background(), fs, testDir, r, int64(len(file)), nil, ReceiveOptions{})
	check(t, err)
	if rest, _ := io.ReadAll(r); string(rest) != "the next message" {
		t.Errorf("unread bytes after Receive = %q, want the whole next message", rest)
	}
}

func TestTransfer_BadHeaderIsRejectedBeforeWriting(t *testing.T) {
	file := validFiles(t)["state and entries"]
	newer := bytes.Clone(file)
	// The format version is at offset 8.
	newer[8]++
	newer = withValidChecksums(newer)
	errRejected := errors.New("not wanted")
	for name, c := range map[string]struct {
		file     []byte
		size     int64
		check    func(Meta) error
		options  ReceiveOptions
		want     error
		wantText string
		read     int64 // maximum number of bytes that may be read
	}{
		// If a case omits file or size, it uses the valid file or the file's actual length.
		"check fails": {check: func(Meta) error { return errRejected }, want: errRejected,
			wantText: testDir, read: headerBytes},
		"too small":     {size: headerBytes + footerBytes - 1, wantText: "header and footer alone need 192"},
		"negative size": {size: -5, wantText: "-5 bytes were announced"},
		"not a snapshot": {file: bytes.Repeat([]byte("x"), 500), want: ErrCorrupt,
			wantText: "not a VegaDB snapshot", read: headerBytes},
		"newer version": {file: newer, want: ErrVersion, wantText: "version 2", read: headerBytes},
		"sender disconnects": {file: []byte{}, size: 1000, want: io.ErrUnexpectedEOF,
			wantText: "after 0 of 1000 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			disk := newMem(t)
			fs := vfs.Inject(disk, func(op vfs.Op) error {
				if op.Kind.Changes() {
					t.Errorf("unexpected %s of %s, want no changes to the disk", op.Kind, op.Name)
				}
				return nil
			})
			if c.file == nil {
				c.file = file
			}
			if c.size == 0 {
				c.size = int64(len(c.file))
			}
			r := bytes.NewReader(c.file)
			_, err := Receive(context.Background(), fs, testDir, r, c.size, c.check, c.options)
			if err == nil || (c.want != nil && !errors.Is(err, c.want)) || !strings.Contains(err.Error(), c.wantText) {
				t.Errorf("Receive() = %v, want an error containing %q (wrapping %v)", err, c.wantText, c.want)
			}
			if read := r.Size() - int64(r.Len()); read > c.read {
				t.Errorf("Receive read %d bytes, want at most %d", read, c.read)
			}
		})
	}
}

func TestTransfer_BeforePublishErrorPreventsPublishing(t *testing.T) {
	fs := newMem(t)
	sent := withState(testMeta(1, 40), 200)
	file := validFiles(t)["state and entries"]
	errRejected := errors.New("the group has moved on")
	_, err := receive(fs, file, ReceiveOptions{BeforePublish: func(_ context.Context, info Info) error {
		names, err := fs.List(testDir)
		check(t, err)
		if len(names) != 1 || !isTempName(names[0]) {
			t.Fatalf("directory contains %q, want one temporary file", names)
		}
		check(t, fs.SyncDir(testDir)) // persist the name; the contents must already be durable
		if !bytes.Equal(readFile(t, fs.CrashClone(nil), testDir+"/"+names[0]), file) {
			t.Error("the file's contents are not durable when BeforePublish is called")
		}
		if info.Path != filepath.Join(testDir, names[0]) || !bytes.Equal(info.State, sent.State) || info.Entries != 5 {
			t.Errorf("BeforePublish was called with %+v, want the temporary path, the state and 5 entries", info)
		}
		return errRejected
	}})
	if !errors.Is(err, errRejected) {
		t.Errorf("Receive() = %v, want the error from BeforePublish", err)
	}
	assertNames(t, fs)
}

func TestTransfer_ConcurrentReceivesDoNotConflict(t *testing.T) {
	fs := newMem(t)
	file := readFile(t, fs, write(t, fs, withState(testMeta(1, 700), 10), incompressible(700, 1000, 1)).Path)
	old := write(t, fs, testMeta(1, 650), numbered(650))
	var barrier, receivers sync.WaitGroup
	const n = 4
	barrier.Add(n)
	for range n {
		receivers.Go(func() {
			info, err := receive(fs, file, ReceiveOptions{BeforePublish: func(context.Context, Info) error {
				barrier.Done()
				barrier.Wait() // wait until all the temporary files are complete
				return nil
			}})
			if err != nil || info.Path != pathOf(1, 700) {
				t.Errorf("Receive() = %+v, %v, want the path %s", info, err, pathOf(1, 700))
			}
		})
	}
	receivers.Wait()
	assertNames(t, fs, FileName(1, 650), FileName(1, 700))
	for _, path := range []string{old.Path, pathOf(1, 700)} {
		if _, err := Verify(fs, path); err != nil {
			t.Error(err)
		}
	}
}

func TestTransfer_CrashWhileReceivingLeavesTheOldSnapshotOrTheNew(t *testing.T) {
	source := newMem(t)
	nextMeta := withState(testMeta(1, 90), 150_000)
	file := readFile(t, source, write(t, source, nextMeta, incompressible(300, 1000, 9)).Path)
	published := false
	crashEverywhere(t,
		func(fs vfs.FS) { write(t, fs, testMeta(1, 50), numbered(50)) },
		func(fs vfs.FS) error {
			_, err := receive(fs, file, ReceiveOptions{})
			published = err == nil
			return err
		},
		func(at string, crashed vfs.FS) {
			l, got := loadNewest(t, crashed)
			switch {
			// The two acceptable outcomes are the intact old snapshot and the intact new one.
			case l.Meta.Index == 50 && !published && equalEntries(got, numbered(50).all):
			case l.Meta.Index == 90 && bytes.Equal(l.Meta.State, nextMeta.State) && equalEntries(got, incompressible(300, 1000, 9).all):
			default:
				t.Errorf("%s: loaded index %d with %d entries (published: %v), want the complete new "+
					"snapshot, or the old one if not published", at, l.Meta.Index, len(got), published)
			}
			names, err := crashed.List(testDir)
			check(t, err)
			if slices.ContainsFunc(names, isTempName) {
				t.Errorf("%s: directory contains %q after startup, want no temporary files", at, names)
			}
		})
}

// TestTransfer_FailingDiskReceivesNothing fails each disk operation performed by Receive in turn,
// and checks that no partial file is left behind.
func TestTransfer_FailingDiskReceivesNothing(t *testing.T) {
	source := newMem(t)
	file := readFile(t, source, write(t, source, withState(testMeta(1, 90), 1000), incompressible(300, 1000, 9)).Path)
	for _, failure := range []error{syscall.EIO, syscall.ENOSPC} {
		for n := 0; ; n++ {
			disk := newMem(t)
			count := 0
			failed := vfs.Op{}
			fs := vfs.Inject(disk, func(op vfs.Op) error {
				if op.Kind == vfs.OpRemove {
					return nil // let cleanup succeed
				}
				if count++; count == n+1 {
					failed = op
					return failure
				}
				return nil
			})
			_, err := receive(fs, file, ReceiveOptions{})
			// n is past Receive's last operation, so every operation has been failed once.
			if failed.Kind == 0 {
				check(t, err)
				break
			}
			if failed.Kind == vfs.OpClose && err == nil {
				// Failing to close the file after verifying it is harmless.
				assertNames(t, disk, FileName(1, 90))
				continue
			}
			if !errors.Is(err, failure) || !strings.Contains(err.Error(), testDir) {
				t.Errorf("with %s of %s failing, Receive() = %v, want the injected error and the directory name",
					failed.Kind, failed.Name, err)
			}
			if failed.Kind == vfs.OpSyncDir {
				assertNames(t, disk, FileName(1, 90)) // complete, but possibly not durable
			} else {
				assertNames(t, disk)
			}
		}
	}
}

func TestTransfer_FailedReceiveOnFullDiskFreesItsSpace(t *testing.T) {
	source := newMem(t)
	disk := newMem(t)
	file := readFile(t, source, write(t, source, testMeta(1, 400), incompressible(400, 1000, 3)).Path)
	// Leave space for only half of the 400 KB file.
	disk.SetLimit(200_000)
	if _, err := receive(disk, file, ReceiveOptions{}); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Receive() on a full disk = %v, want ENOSPC", err)
	}
	if disk.Used() != 0 {
		t.Errorf("disk usage after the failed transfer = %d bytes, want 0", disk.Used())
	}
	disk.SetLimit(10 << 20)
	_, err := receive(disk, file, ReceiveOptions{})
	check(t, err)
}

func TestTransfer_ReceiveStopsWhenCanceled(t *testing.T) {
	fs := newMem(t)
	file := readFile(t, fs, write(t, fs, testMeta(1, 900), incompressible(900, 1000, 3)).Path)
	check(t, fs.Remove(pathOf(1, 900)))
	ctx, cancel := context.WithCancel(context.Background())
	r, w := io.Pipe()
	var sender sync.WaitGroup
	sender.Go(func() {
		_, err := w.Write(file[:readChunkBytes]) // returns when the first chunk has been read
		cancel()
		if err == nil { // keep sending, so that only the context can stop Receive
			_, err = w.Write(file[readChunkBytes:])
		}
		w.CloseWithError(err)
	})
	_, err := Receive(ctx, fs, testDir, r, int64(len(file)), nil, ReceiveOptions{})
	r.Close()
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Receive() = %v, want context.Canceled", err)
	}
	sender.Wait()
	assertNames(t, fs)
}

// isTempName reports whether name is that of a temporary snapshot file.
func isTempName(name string) bool {
	_, ok := parseUnfinished(name)
	return ok
}

func TestTransfer_TemporaryNamesAreParsedStrictly(t *testing.T) {
	tag := [8]byte{1, 2, 3, 4, 5, 6, 7, 0xFE}
	for name, want := range map[string]bool{
		// A temporary name is a snapshot name, an optional tag of exactly 16 hex digits, and
		// ".tmp".
		receivedName(0, 7, tag):                true,
		receivedName(100_000, 1<<64-1, tag):    true,
		FileName(1, 7) + ".tmp":                true,
		FileName(1, 7):                         false,
		FileName(1, 7) + ".0102.tmp":           false,
		FileName(1, 7) + ".01020304050607zz":   false,
		"mine.0102030405060708.tmp":            false,
		FileName(1, 7) + ".bad.tmp":            false,
		FileName(1, 7) + ".0102030405060708.x": false,
	} {
		if got := isTempName(name); got != want {
			t.Errorf("isTempName(%q) = %v, want %v", name, got, want)
		}
	}
}

// FuzzReceive passes arbitrary bytes to Receive. Any file that it publishes must pass Verify, and a
// failure must leave no files behind.
func FuzzReceive(f *testing.F) {
	fs := newMem(f)
	for _, m := range []Meta{testMeta(1, 40), withState(testMeta(0, 40), 300)} {
		f.Add(readFile(f, fs, write(f, fs, m, numbered(20)).Path), int64(0), true)
		f.Add(readFile(f, fs, write(f, fs, m, nil).Path), int64(3), false)
	}
	// extraBytes makes the announced size differ from the real one. repair corrects the checksums,
	// so that the fuzzer can reach the code behind them.
	f.Fuzz(func(t *testing.T, file []byte, extraBytes int64, repair bool) {
		if repair {
			file = withValidChecksums(file)
		}
		fs := newMem(t)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		info, err := Receive(context.Background(), fs, testDir, bytes.NewReader(file), int64(len(file))+extraBytes, nil,
			ReceiveOptions{})
		runtime.ReadMemStats(&after)
		// A forged length must not cause a huge allocation. The limit is a fixed allowance plus
		// margins that are proportional to the input and to the decompressed data that the reader
		// has to assemble in memory (gatheredBytes).
		if got, limit := after.TotalAlloc-before.TotalAlloc,
			uint64(fuzzAllocBytes+16*len(file))+6*gatheredBytes(file); got > limit {
			t.Errorf("receiving %d bytes allocated %d bytes, want at most %d", len(file), got, limit)
		}
		if err != nil {
			assertNames(t, fs)
			return
		}
		if again, err := Verify(fs, info.Path); err != nil || !reflect.DeepEqual(again, info) {
			t.Errorf("Receive() = %+v, but Verify() = %+v, %v", info, again, err)
		}
	})
}
