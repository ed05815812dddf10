package loader

import (
	"bytes"
	"errors"
	"io"
	"regexp"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// headBytes is how much of a file's beginning decides about its format.
const headBytes = 512

// The beginnings of the files of Redis and Valkey.
var (
	snapshotHead = regexp.MustCompile(`^(REDIS\d{4}|VALKEY\d{3})`)
	commandsHead = regexp.MustCompile(`^(#[^\n]*\r\n)*\*\d+\r\n\$|^#TS:\d+\r\n`)
	manifestHead = regexp.MustCompile(`^file .+ seq \d+ type [bhi]`)
)

// detect chooses the format of a file, unless the options name one.
// A signature counts more than the extension of the name.
// Every file can be read as lines, so detect refuses files for which that is surely a mistake.
func detect(o Options, head []byte) (Format, error) {
	byName, err := DetectFormat(o.Name)
	switch {
	case commandsHead.Match(head), manifestHead.Match(head), rdb.HasAppendOnlyName(o.Name):
		return Auto, rdb.ErrAppendOnly
	case o.Format != "" && o.Format != Auto:
		return o.Format, nil
	case snapshotHead.Match(head):
		return RDB, nil
	case err != nil || byName != Auto:
		return byName, err
	case bytes.HasPrefix(head, []byte("{")):
		return JSONL, nil
	case bytes.IndexByte(head, 0) >= 0:
		return Auto, errors.New("this is binary data of an unknown format; unpack an archive first, or choose --format")
	}
	return Lines, nil
}

// CommandsFollow reports whether a file of so many bytes has commands behind a snapshot. Redis and Valkey
// mark such a file in its header. Without that mark, an Input finds the commands only after all keys.
func CommandsFollow(file io.ReaderAt, size int64) bool {
	// A snapshot ends with 0xFF and a checksum. This spares reading most snapshots twice.
	var end [9]byte
	_, err := file.ReadAt(end[:], size-int64(len(end)))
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
