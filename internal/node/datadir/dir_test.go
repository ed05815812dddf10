package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file tests Open and the two checksummed text files in a node's data directory. VEGA, the
// manifest, holds the node's permanent identity. FLOORS holds the low watermarks: for each group (a
// partition or the cluster's configuration), the index up to which its log may have been truncated.
//
// The tests use these helpers:
//   - newMem returns an in-memory disk. Its CrashClone method returns the files as a power failure
//     would leave them, and CrashClone(nil) loses all unsynced data.
//   - open opens testDir, which is /srv/vega, with the options from testWant(partitions, seed). A
//     partition count of 0 leaves the count unspecified, and the seed determines the IDs of a new
//     directory.
//   - beginLog creates an empty log. Without a log, Open would reject a directory that has a FLOORS
//     file.
//   - readTree and assertUnchanged verify that a failed call did not modify any file.
//   - sealText appends a valid checksum to the contents of a text file.

func TestDirectory_NewDirectoryGetsAPermanentIdentity(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(16, 1))
	// The clock in testWant is fixed at the time below.
	if !d.Manifest.Created.Equal(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)) || d.Partitions != 16 || !d.Created ||
		d.Node == (ID{}) || d.Cluster == (ID{}) || d.Node == d.Cluster {
		t.Errorf("manifest of a new directory = %+v, want the test's creation time, 16 partitions, and "+
			"distinct nonzero node and cluster IDs", d.Manifest)
	}
	check(t, d.Close())
	// Reopening with a different seed must not generate new IDs.
	reopened := open(t, fs, testWant(0, 2))
	defer reopened.Close()
	if reopened.Created || reopened.Manifest != d.Manifest {
		t.Errorf("manifest after reopening = %+v, want the existing manifest %+v", reopened.Manifest, d.Manifest)
	}
	// A second directory gets its own IDs, and one partition by default.
	otherFS := newMem(t)
	o := open(t, otherFS, testWant(0, 3))
	defer o.Close()
	if o.Node == d.Node || o.Cluster == d.Cluster || o.Partitions != 1 {
		t.Errorf("manifest of a second directory = %+v, want different IDs and 1 partition", o.Manifest)
	}
}

func TestDirectory_DefaultAppliesOnlyToANewDirectory(t *testing.T) {
	fs := newMem(t)
	w := testWant(0, 1)
	// The first Open creates the directory with 12 partitions. The second finds it, and so ignores
	// the default of 1.
	for _, w.Default = range []int{12, 1} {
		d := open(t, fs, w)
		if d.Partitions != 12 {
			t.Errorf("with Default = %d: got %d partitions, want 12", w.Default, d.Partitions)
		}
		check(t, d.Close())
	}
}

func TestDirectory_WorksOnTheRealFileSystem(t *testing.T) {
	dir := t.TempDir() + "/a/b"
	d, err := Open(vfs.OS(), dir, testWant(4, 1))
	check(t, err)
	if _, err := Open(vfs.OS(), dir, testWant(4, 1)); !errors.Is(err, ErrInUse) {
		t.Errorf("second Open: error = %v, want ErrInUse", err)
	}
	check(t, d.Close())
	r, err := Check(vfs.OS(), dir)
	check(t, err)
	if r.Verdict != OK {
		t.Errorf("Check verdict = %s, want OK; report:\n%s", r.Verdict, reportText(&r))
	}
	d, err = Open(vfs.OS(), dir, testWant(0, 1))
	check(t, err)
	beginLog(t, vfs.OS(), d)
	check(t, d.SetLowWatermarks(map[uint32]uint64{1: 5}))
	check(t, d.Close())
	d, err = Open(vfs.OS(), dir, testWant(0, 1))
	check(t, err)
	if d.LowWatermarks()[1] != 5 {
		t.Errorf("LowWatermarks() after reopening = %v, want 5 for group 1", d.LowWatermarks())
	}
	check(t, d.Close())
}

func TestDirectory_SecondServerIsLockedOut(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(0, 1))
	before := readTree(t, fs, "/srv")
	_, err := Open(fs, testDir, testWant(0, 2))
	if !errors.Is(err, ErrInUse) || !strings.Contains(err.Error(), testDir) {
		t.Errorf("second Open: error = %v, want ErrInUse with the directory's path", err)
	}
	if _, err := Check(fs, testDir); !errors.Is(err, ErrInUse) {
		t.Errorf("Check of an open directory: error = %v, want ErrInUse", err)
	}
	assertUnchanged(t, fs, "/srv", before)
	check(t, d.Close())
	check(t, open(t, fs, testWant(0, 2)).Close())
}

func TestDirectory_PartitionsAreFixedAtCreation(t *testing.T) {
	fs := newMem(t)
	check(t, open(t, fs, testWant(16, 1)).Close())
	before := readTree(t, fs, "/srv")
	_, err := Open(fs, testDir, testWant(32, 1))
	if !errors.Is(err, ErrPartitions) || !strings.Contains(err.Error(), "16 partitions, but --partitions is 32") {
		t.Errorf("Open error = %v, want ErrPartitions with both partition counts", err)
	}
	assertUnchanged(t, fs, "/srv", before)
	for _, n := range []int{-1, MaxPartitions + 1} {
		if _, err := Open(newMem(t), testDir, testWant(n, 1)); err == nil {
			t.Errorf("Open accepted %d partitions, want an error", n)
		}
	}
}

func TestDirectory_ForeignDirectoryIsRejectedAndLeftUnchanged(t *testing.T) {
	for name, contents := range map[string]map[string]string{
		"a file":                       {"photo.jpg": "x"},
		"a directory":                  {"home/notes": "x"},
		"a log without a manifest":     {"log/0000000000000001.wal": "x", "LOCK": ""},
		"snapshots without a manifest": {"snapshots/p00001-00000000000000000001.snap": "x"},
	} {
		t.Run(name, func(t *testing.T) {
			fs := newMem(t)
			for path, c := range contents {
				if dir, _, ok := strings.Cut(path, "/"); ok {
					check(t, fs.MkdirAll(testDir+"/"+dir))
				} else {
					check(t, fs.MkdirAll(testDir))
				}
				writeAll(t, fs, testDir+"/"+path, []byte(c))
			}
			before := readTree(t, fs, "/srv")
			_, err := Open(fs, testDir, testWant(0, 1))
			if err == nil || !strings.Contains(err.Error(), testDir) {
				t.Errorf("Open error = %v, want an error that includes the directory's path", err)
			}
			// A log or snapshots without a manifest are still VegaDB's own files, so only the other
			// cases must report ErrForeign.
			if !strings.Contains(name, "manifest") && !errors.Is(err, ErrForeign) {
				t.Errorf("Open error = %v, want ErrForeign", err)
			}
			assertUnchanged(t, fs, "/srv", before)
		})
	}
}

func TestDirectory_FileInPlaceOfTheDirectoryIsRejected(t *testing.T) {
	fs := newMem(t)
	writeAll(t, fs, testDir, []byte("I am a file"))
	if _, err := Open(fs, testDir, testWant(0, 1)); err == nil || !strings.Contains(err.Error(), testDir) {
		t.Errorf("Open error = %v, want an error that includes the path", err)
	}
}

// TestDirectory_NewerFormatIsRejectedWithADistinctError replaces a text file with one that has a
// valid checksum and the unknown format version 4.
func TestDirectory_NewerFormatIsRejectedWithADistinctError(t *testing.T) {
	for _, file := range []string{manifestFile, watermarksFile} {
		fs := newMem(t)
		d := open(t, fs, testWant(0, 1))
		beginLog(t, fs, d)
		check(t, d.SetLowWatermarks(map[uint32]uint64{1: 1}))
		check(t, d.Close())
		name := map[string]string{manifestFile: manifestName, watermarksFile: watermarksName}[file]
		writeAll(t, fs, testDir+"/"+file, []byte(sealText(name+" 4\nsomething new\n")))
		before := readTree(t, fs, "/srv")
		_, err := Open(fs, testDir, testWant(0, 1))
		if !errors.Is(err, ErrNewerFormat) || errors.Is(err, ErrCorrupt) ||
			!strings.Contains(err.Error(), "version 4") {
			t.Errorf("%s: Open error = %v, want ErrNewerFormat that mentions version 4 and does not "+
				"report corruption", file, err)
		}
		assertUnchanged(t, fs, "/srv", before)
		r, err := Check(fs, testDir)
		check(t, err)
		if r.Verdict != Damaged || r.Startable || !strings.Contains(reportText(&r), "or a later one") {
			t.Errorf("%s: got report %s, want a corrupt directory that cannot start, and a hint that a "+
				"later version is needed",
				file, reportText(&r))
		}
	}
}

func TestDirectory_DetectsEveryBitFlipAndTruncationOfATextFile(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(0, 1))
	beginLog(t, fs, d)
	check(t, d.SetLowWatermarks(map[uint32]uint64{1: 10, 2: 20}))
	check(t, d.Close())
	for _, file := range []string{manifestFile, watermarksFile} {
		path := testDir + "/" + file
		good := readAll(t, fs, path)
		mustReject := func(what string, b []byte) {
			writeAll(t, fs, path, b)
			if _, err := Open(fs, testDir, testWant(0, 1)); !errors.Is(err, ErrCorrupt) ||
				!strings.Contains(err.Error(), filepath.Clean(path)) {
				t.Errorf("%s, %s: Open error = %v, want a corruption error that includes the path", file, what, err)
			}
		}
		for i := range good {
			for bit := range 8 {
				bad := bytes.Clone(good)
				bad[i] ^= 1 << bit
				mustReject(fmt.Sprintf("bit %d of byte %d", bit, i), bad)
			}
			mustReject(fmt.Sprintf("truncated to %d bytes", i), good[:i])
		}
		mustReject("one extra byte", append(bytes.Clone(good), '\n'))
		mustReject("too long", make([]byte, maxTextBytes+1))
		writeAll(t, fs, path, good)
	}
	check(t, open(t, fs, testWant(0, 1)).Close())
}

func TestManifest_RejectsDuplicateAndInvalidFields(t *testing.T) {
	id := strings.Repeat("ab", 16)
	// full holds the four required lines of a manifest. text adds the header and a valid checksum,
	// so that only the contents can cause an error.
	full := []string{"node " + id, "cluster " + id, "partitions 4", "created 2026-01-02T03:04:05Z"}
	text := func(lines ...string) string {
		return sealText("vega-directory 1\n" + strings.Join(lines, "\n") + "\n")
	}
	joinedLine := "joined 2026-01-02T03:04:05Z"
	for _, good := range []string{text(full...), text(append(full, joinedLine)...)} {
		if _, err := decodeManifest("VEGA", good); err != nil {
			t.Fatal(err)
		}
	}
	for name, s := range map[string]string{
		"missing line":           text(full[:3]...),
		"duplicate line":         text(append(full, full[0])...),
		"unknown key":            text(append(full, "colour blue")...),
		"missing value":          text(append(full, "node")...),
		"short ID":               text("node ab", full[1], full[2], full[3]),
		"non-hexadecimal ID":     text("node "+strings.Repeat("xy", 16), full[1], full[2], full[3]),
		"zero partitions":        text(full[0], full[1], "partitions 0", full[3]),
		"too many partitions":    text(full[0], full[1], "partitions 16385", full[3]),
		"invalid creation time":  text(full[0], full[1], full[2], "created yesterday"),
		"duplicate join time":    text(append(full, joinedLine, joinedLine)...),
		"zero join time":         text(append(full, "joined 0001-01-01T00:00:00Z")...),
		"invalid join time":      text(append(full, "joined today")...),
		"version zero":           sealText("vega-directory 0\n" + strings.Join(full, "\n") + "\n"),
		"header of another file": sealText("vegadb-floors 1\n"),
		"non-numeric version":    sealText("vega-directory one\n"),
		"nothing":                sealText(""),
	} {
		if _, err := decodeManifest("VEGA", s); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: decodeManifest error = %v, want a corruption error", name, err)
		}
	}
}

func TestManifest_RejectsTheFormatOfDevelopmentBuilds(t *testing.T) {
	for _, name := range []string{"vega-data", "vegadb-data"} {
		if _, err := decodeManifest("VEGA", sealText(name+" 1\n")); !errors.Is(err, version.ErrDevelopmentFormat) {
			t.Errorf("%s: decodeManifest error = %v, want ErrDevelopmentFormat", name, err)
		}
	}
}

func TestLowWatermarks_NeverDecrease(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(0, 1))
	beginLog(t, fs, d)
	check(t, d.SetLowWatermarks(map[uint32]uint64{1: 10, 7: 3}))
	// The map is from group to log index. Group 1 must stay at 10, group 2 is added, and group 7 is
	// unaffected.
	check(t, d.SetLowWatermarks(map[uint32]uint64{1: 5, 2: 8}))
	wantMarks := map[uint32]uint64{1: 10, 2: 8, 7: 3}
	if got := d.LowWatermarks(); !maps.Equal(got, wantMarks) {
		t.Errorf("LowWatermarks() = %v, want %v", got, wantMarks)
	}
	// If no watermark increases, the file is not rewritten, so the call succeeds even on a
	// read-only file system.
	readOnlyDir := &Dir{fs: readOnly(fs), path: testDir, watermarks: watermarks{byGroup: d.LowWatermarks()}}
	check(t, readOnlyDir.SetLowWatermarks(map[uint32]uint64{1: 10, 2: 1}))
	check(t, d.Close())
	d = open(t, fs, testWant(0, 1))
	defer d.Close()
	if got := d.LowWatermarks(); !maps.Equal(got, wantMarks) {
		t.Errorf("after a restart, LowWatermarks() = %v, want %v", got, wantMarks)
	}
}

func TestLowWatermarks_RejectDuplicateAndInvalidLines(t *testing.T) {
	for name, text := range map[string]string{
		"duplicate group":          "vegadb-floors 1\ngroup 1 5\ngroup 1 6\n",
		"duplicate clustered line": "vegadb-floors 1\nclustered yes\nclustered yes\n",
		"invalid clustered value":  "vegadb-floors 1\nclustered perhaps\n",
		"non-numeric group":        "vegadb-floors 1\ngroup one 5\n",
		"negative index":           "vegadb-floors 1\ngroup 1 -5\n",
		"unknown key":              "vegadb-floors 1\ncolour blue\n",
		"missing index":            "vegadb-floors 1\ngroup 1\n",
	} {
		if _, err := decodeWatermarks("FLOORS", sealText(text)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: decodeWatermarks error = %v, want a corruption error", name, err)
		}
	}
}

func TestLowWatermark_IsRemovedWithItsReplica(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(0, 1))
	beginLog(t, fs, d)
	check(t, d.SetLowWatermarks(map[uint32]uint64{1: 10, 7: 3}))
	check(t, d.MarkHadPeers())
	// Removing a watermark twice, or removing one that never existed, is harmless.
	for _, group := range []uint32{7, 7, 5} {
		check(t, d.DropLowWatermark(group))
	}
	wantMarks := map[uint32]uint64{1: 10}
	if got := d.LowWatermarks(); !maps.Equal(got, wantMarks) || !d.HadPeers() {
		t.Errorf("LowWatermarks() = %v, HadPeers() = %v; want %v, true", got, d.HadPeers(), wantMarks)
	}
	// After the removal, group 7 may start again below its old watermark of 3.
	check(t, d.SetLowWatermarks(map[uint32]uint64{7: 1}))
	check(t, d.Close())
	d = open(t, fs.CrashClone(nil), testWant(0, 1))
	defer d.Close()
	wantMarks[7] = 1
	if got := d.LowWatermarks(); !maps.Equal(got, wantMarks) {
		t.Errorf("after a restart, LowWatermarks() = %v, want %v", got, wantMarks)
	}
}

// TestDirectory_CrashLeavesADirectoryThatOpens creates a directory and raises its low watermarks
// twice, simulating a power failure before every change to the disk. Each surviving image must
// open, keep its identity, and contain watermarks at least as high as the last durable ones.
func TestDirectory_CrashLeavesADirectoryThatOpens(t *testing.T) {
	disk := newMem(t)
	var created *Dir
	low, high := map[uint32]uint64{1: 10}, map[uint32]uint64{1: 20, 2: 5}
	durable := map[uint32]uint64{}
	verify := func(at string, image *vfs.Mem) {
		d, err := Open(image, testDir, testWant(0, 99))
		if err != nil {
			t.Errorf("%s: Open failed: %v", at, err)
			return
		}
		defer d.Close()
		if created != nil && d.Manifest != created.Manifest {
			t.Errorf("%s: manifest = %+v, want %+v", at, d.Manifest, created.Manifest)
		}
		if f := d.LowWatermarks(); (!maps.Equal(f, durable) && !maps.Equal(f, low) && !maps.Equal(f, high)) ||
			f[1] < durable[1] {
			t.Errorf("%s: LowWatermarks() = %v, want the durable watermarks %v or a later set", at, f, durable)
		}
		for _, sub := range []string{d.LogDir(), d.SnapshotDir()} {
			if _, err := image.List(sub); err != nil {
				t.Errorf("%s: listing a subdirectory failed: %v", at, err)
			}
		}
	}
	// crash checks the image that loses all unsynced data, and 20 images that retain random parts
	// of it.
	crash := func(at string) {
		verify(at, disk.CrashClone(nil))
		for seed := range int64(20) {
			verify(at, disk.CrashClone(rand.New(rand.NewSource(seed))))
		}
	}
	fs := vfs.Inject(disk, func(op vfs.Op) error {
		if op.Kind.Changes() || op.Kind == vfs.OpLock {
			crash("before " + op.Kind.String() + " of " + op.Name)
		}
		return nil
	})
	d, err := Open(fs, testDir, testWant(0, 1))
	check(t, err)
	created = d
	crash("created")
	beginLog(t, fs, d)
	for _, watermarks := range []map[uint32]uint64{low, high} {
		check(t, d.SetLowWatermarks(watermarks))
		durable = watermarks
		crash("low watermarks set")
	}
}

// This test fails each file operation of the first Open in turn, and checks that a second Open
// succeeds afterward.
func TestDirectory_FailingDiskDuringCreationLeavesNoPartialIdentity(t *testing.T) {
	failure := errors.New("disk")
	for n := 0; ; n++ {
		disk := newMem(t)
		count := 0
		hit := false
		fs := vfs.Inject(disk, func(op vfs.Op) error {
			if op.Kind == vfs.OpRemove {
				return nil
			}
			if count++; count == n+1 {
				hit = true
				return failure
			}
			return nil
		})
		d, err := Open(fs, testDir, testWant(0, 1))
		if !hit {
			check(t, err)
			check(t, d.Close())
			break
		}
		if err == nil {
			check(t, d.Close()) // the failed operation was a Stat that Open can ignore
			continue
		}
		if !errors.Is(err, failure) || !strings.Contains(err.Error(), testDir) {
			t.Errorf("with a failure of operation %d: Open error = %v, want the injected error and the "+
				"directory's path", n, err)
		}
		// The next Open must either find a complete directory or create one.
		d, err = Open(disk, testDir, testWant(0, 2))
		if err != nil {
			t.Errorf("Open after a failure of operation %d: %v", n, err)
			continue
		}
		check(t, d.Close())
	}
}

func TestDirectory_FailingRandomSourceCreatesNoManifest(t *testing.T) {
	fs := newMem(t)
	w := testWant(0, 1)
	// 20 bytes are enough for the 16-byte node ID, but not for the cluster ID as well.
	w.Rand = bytes.NewReader(make([]byte, 20))
	if _, err := Open(fs, testDir, w); err == nil {
		t.Error("Open succeeded although the random source failed, want an error")
	}
	if _, err := fs.Stat(testDir + "/" + manifestFile); err == nil {
		t.Error("a manifest exists after the failed Open, want none")
	}
}

// FuzzManifest checks that every manifest that decodes survives a round trip. Each input is also
// tried with a valid checksum, so that the fuzzer reaches the parser.
func FuzzManifest(f *testing.F) {
	m, err := newManifest(64, ID{}, rand.New(rand.NewSource(1)), time.Unix(1e9, 0))
	check(f, err)
	f.Add(m.encode())
	joined, err := newManifest(64, ID{1}, rand.New(rand.NewSource(1)), time.Unix(1e9, 0))
	check(f, err)
	f.Add(joined.encode())
	recovered := m
	recovered.Former = ID{2}
	f.Add(recovered.encode())
	f.Add(sealText("vega-directory 4\n"))
	f.Fuzz(func(t *testing.T, s string) {
		for _, text := range []string{s, sealText(s)} {
			m, err := decodeManifest("VEGA", text)
			if err != nil {
				continue
			}
			again, err := decodeManifest("VEGA", m.encode())
			if err != nil || again != m {
				t.Errorf("round trip of %+v = %+v, %v; want the same manifest", m, again, err)
			}
		}
	})
}

// FuzzFloors is like FuzzManifest, but for the FLOORS file, which holds the low watermarks.
func FuzzFloors(f *testing.F) {
	for _, clustered := range []bool{false, true} {
		seed := watermarks{map[uint32]uint64{0: 3, 1: 5, 9: 1 << 60}, clustered}
		f.Add(seed.encode())
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, text := range []string{s, sealText(s), sealText("vegadb-floors 1\n" + s), sealText("vegadb-floors 1\nclustered yes\n" + s)} {
			watermarks, err := decodeWatermarks("FLOORS", text)
			if err != nil {
				continue
			}
			again, err := decodeWatermarks("FLOORS", watermarks.encode())
			if err != nil || !maps.Equal(again.byGroup, watermarks.byGroup) || again.clustered != watermarks.clustered {
				t.Errorf("round trip of %v = %v, %v; want the same watermarks", watermarks, again, err)
			}
		}
	})
}
