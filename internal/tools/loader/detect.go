package loader

import (
	"bytes"
	"errors"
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

// detect determines the format of a file from its name and first bytes, unless the options specify
// a format. A signature in the content takes precedence over the file extension. Since any file
// could be read in the lines format, detect returns an error for files where that would clearly be
// a mistake.
func detect(o Options, head []byte) (Format, error) {
	byName, err := DetectFormat(o.Name)
	switch {
	case commandsHead.Match(head), manifestHead.Match(head), rdb.HasAppendOnlyName(o.Name):
		return Auto, rdb.ErrAppendOnly
	case o.Format != "" && o.Format != Auto:
		return o.Format, nil
	case snapshotHead.Match(head), rdb.IsCompressed(head):
		return RDB, nil
	case err != nil || byName != Auto:
		return byName, err
	case bytes.HasPrefix(head, []byte("{")):
		return JSONL, nil
	case bytes.IndexByte(head, 0) >= 0:
		return Auto, errors.New("the file contains binary data in an unknown format; if it is an archive, " +
			"unpack it first, or specify --format")
	}
	return Lines, nil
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
	r, err := rdb.NewReader(io.NewSectionReader(file, 0, size))
	if err != nil {
		return false
	}
	for r.Next() {
	}
	return r.Err() == nil && errors.Is(r.CheckEnd(), rdb.ErrAppendOnly)
}
