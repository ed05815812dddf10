//go:build unix && (integration || long)

package faults

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// withVersion takes the contents of a binary file and returns them with the format version at
// versionOffset replaced, and the header checksum at sumOffset updated to match.
func withVersion(text string, versionOffset, sumOffset int, version uint32) string {
	b := []byte(text)
	binary.LittleEndian.PutUint32(b[versionOffset:], version)
	binary.LittleEndian.PutUint32(b[sumOffset:], crc32.Checksum(b[:sumOffset], castagnoli))
	return string(b)
}

// replaceInFile takes the contents of a text file and returns them with the first occurrence of old
// replaced, and the checksum line updated to match.
func replaceInFile(text, old, replacement string) string {
	body, _, _ := strings.Cut(strings.Replace(text, old, replacement, 1), "crc32c ")
	return fmt.Sprintf("%scrc32c %08x\n", body, crc32.Checksum([]byte(body), castagnoli))
}

// appendRecord uses package wal to append a well-formed record to the log of a stopped server.
func appendRecord(t *testing.T, n *clustertest.Node, payload string) {
	t.Helper()
	var last wal.Record
	l, err := wal.Open(wal.Options{FS: vfs.OS(), Dir: filepath.Join(n.DataDir, "log"),
		SegmentBytes: 4 << 20, MaxRecordBytes: 1 << 20}, func(r wal.Record) error {
		// Find the last record of a partition, so that the new record can continue its sequence.
		if r.Group > 0 {
			last = r
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	last.Index++
	last.Payload = []byte(payload)
	if _, err := l.Append(&last); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// Each kind of file in turn is made to look as if a newer version had written it. The server must
// fail to start, explain why, and leave the directory unchanged.
func TestFormat_ServerRejectsFilesFromANewerVersion(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{})
	n := c.Node(1)
	// Write keys of about 100 bytes, take one round of snapshots, and write again, so that the
	// directory has every kind of file.
	all := snapshotRounds(t, c, 1, 100)
	n.Kill()
	// Keep an in-memory copy of the directory. Each case replaces one file in that copy (with) and
	// puts the result on disk (write). newest lists the latest snapshot files.
	intact := readFiles(t, n.DataDir)
	snap := intact.newest()[0]
	// Each case gives a file, its new contents, and part of the expected error. If file is empty,
	// text is appended to the log as a record instead. The manifest, VEGA, identifies the data
	// directory, and FLOORS records how far the log has been truncated.
	for what, tc := range map[string]struct {
		file, text, wantErr string
	}{
		"the manifest": {"VEGA", replaceInFile(intact["VEGA"], "vega-directory 1", "vega-directory 99"),
			"newer format"},
		"the FLOORS file": {"FLOORS", replaceInFile(intact["FLOORS"], "vegadb-floors 1", "vegadb-floors 99"),
			"newer format"},
		// The numbers are the offsets of the header's version and checksum, and the new version.
		"a log segment": {firstSegment, withVersion(intact[firstSegment], 8, 4092, 99), "version 99"},
		"a snapshot":    {snap, withVersion(intact[snap], 8, 124, 99), "version 99"},
		// The first byte, 0xee, is a value that this version does not recognize.
		"a log entry": {"", "\xee from a later version, long enough for a header", "entry "},
	} {
		t.Log(what)
		if tc.file != "" {
			intact.with(tc.file, tc.text).write(t, n.DataDir)
		} else {
			intact.write(t, n.DataDir)
			appendRecord(t, n, tc.text)
			// The first startup appends to the log when it opens it, before it reaches the unknown
			// entry. Let that happen before checking that the files stay unchanged.
			if err := n.Launch(); err != nil {
				t.Fatal(err)
			}
			if _, err := n.ExpectExit(waitCtx(t)); err != nil {
				t.Fatal(err)
			}
		}
		checkStartupFails(t, n, tc.wantErr)
	}
	intact.write(t, n.DataDir)
	if err := n.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	checkValues(t, n, all)
}
