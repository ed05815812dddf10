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

// detect chooses the format of a file. A signature counts more than the extension of the name.
// Every file can be read as lines, so detect refuses files for which that is surely a mistake.
func detect(name string, head []byte) (Format, error) {
	switch byName := DetectFormat(name); {
	case snapshotHead.Match(head):
		return RDB, nil
	case commandsHead.Match(head):
		return Auto, errors.New(
			"this is an append-only file: write it to a disk without compression, and load that file")
	case manifestHead.Match(head):
		return Auto, errors.New("this is the manifest of an append-only directory: load the directory")
	case byName != Auto:
		return byName, nil
	case bytes.HasPrefix(head, []byte("{")):
		return JSONL, nil
	case bytes.IndexByte(head, 0) >= 0:
		return Auto, errors.New("this is binary data of an unknown format; unpack an archive first, or choose --format")
	}
	return Lines, nil
}

// IsAppendOnly reports whether a file of so many bytes has the commands of an append-only file, at
// its beginning or behind a snapshot. It does not decompress. If it misses the commands, an Input
// ends with ErrCommandsFollow.
func IsAppendOnly(file io.ReaderAt, size int64) bool {
	head := make([]byte, headBytes)
	n, _ := file.ReadAt(head, 0) // an Input reports errors
	if !snapshotHead.Match(head[:n]) {
		return commandsHead.Match(head[:n])
	}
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
	return r.Err() == nil && errors.Is(r.CheckEnd(), rdb.ErrCommandsFollow)
}
