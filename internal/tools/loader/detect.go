package loader

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// headBytes is the number of leading bytes that are examined to detect a file's format.
const headBytes = 512

// These patterns match the start of a Redis or Valkey snapshot, append-only file and append-only
// manifest.
var (
	snapshotHead = regexp.MustCompile(`^(REDIS\d{4}|VALKEY\d{3})`)
	commandsHead = regexp.MustCompile(`^(#[^\n]*\r\n)*\*\d+\r\n\$|^#TS:\d+\r\n`)
	manifestHead = regexp.MustCompile(`^file .+ seq \d+ type [bhi]`)
)

func isSnapshot(head []byte) bool { return snapshotHead.Match(head) || rdb.IsCompressed(head) }

// detect determines the format of a file from its name and first bytes, unless the options specify
// a format. A signature in the content takes precedence over the file extension. Any text could be
// read as lines, and commands can do anything, so detect never chooses those two formats.
func detect(o Options, head []byte) (Format, error) {
	byName := formatOfName(o.Name)
	start := bytes.TrimLeft(head, jsonSpace)
	switch {
	case manifestHead.Match(head), o.Format == RESP && isSnapshot(head):
		return Auto, rdb.ErrAppendOnly
	case o.Format == RESP:
		return RESP, nil
	case commandsHead.Match(head):
		return Auto, fmt.Errorf("to run the commands in this file, use --format resp; %w", rdb.ErrAppendOnly)
	case rdb.HasAppendOnlyName(o.Name):
		return Auto, rdb.ErrAppendOnly
	case o.Format != "" && o.Format != Auto:
		return o.Format, nil
	case isSnapshot(head), byName == RDB, byName == Valkey:
		return RDB, nil
	case bytes.IndexByte(head, 0) >= 0:
		text, _, _ := bytes.Cut(head, []byte{0})
		return Auto, fmt.Errorf("line %d contains binary data (a NUL byte): unpack an archive, save a spreadsheet "+
			"as CSV, or add --encoding utf-16le for UTF-16 without a byte order mark", countLines(text)+1)
	case byName.IsTable(), byName.IsJSON():
		return byName, nil
	case len(start) == 0, start[0] == '{':
		return JSONL, nil
	case start[0] == '[':
		return JSON, nil
	case o.KeyColumn != "" || o.ValueColumn != "":
		return CSV, nil
	}
	return Auto, fmt.Errorf("cannot tell the format of a file that begins with %.60q: use --key-column "+
		"for a table, --format lines to store each line as a key, or --format resp to run commands",
		start[:lineEnd(start)])
}

// CommandsFollow reports whether a file of the given size consists of a snapshot followed by
// commands, as in an append-only file with an RDB preamble. Redis and Valkey normally mark such a
// file in its header. Without that mark, an Input would discover the commands only after reading
// all the keys.
func CommandsFollow(file io.ReaderAt, size int64) bool {
	// A plain snapshot ends with 0xFF and a checksum. Checking for that first avoids reading most
	// snapshots twice.
	var end [9]byte
	_, err := file.ReadAt(end[:], size-int64(len(end)))
	// A file of commands ends with CR LF, so with that ending the 0xFF may be a coincidence.
	if err == nil && end[0] == 0xff && !bytes.HasSuffix(end[:], []byte("\r\n")) {
		return false
	}
	r, err := rdb.NewReader(io.NewSectionReader(file, 0, size), rdb.Options{})
	if err != nil {
		return false
	}
	for r.Next() {
	}
	return r.Err() == nil && errors.Is(r.CheckEnd(), rdb.ErrAppendOnly)
}
