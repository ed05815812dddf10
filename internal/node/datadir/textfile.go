package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file implements the format of the small text files in a data directory. A file begins with a
// "name version" header, continues with "key value" lines, and ends with a "crc32c" line that holds
// the checksum of everything before it.

// textVersion is the format version of the text files, such as VEGA and FLOORS.
const textVersion = 1

// highDatabasesVersion replaces textVersion in the manifest of a directory that may contain high
// databases. The format is the same, but releases up to 0.4.0 reject it.
const highDatabasesVersion = 2

// maxTextBytes is the maximum size of a text file. Even with the maximum number of partitions,
// FLOORS needs less than half of this.
const maxTextBytes = 2 << 20

var (
	// ErrCorrupt means that a text file in the directory fails its checksum or cannot be parsed.
	ErrCorrupt = errors.New("corrupt")
	// ErrNewerFormat means that the directory was written in a format that this version does not
	// support.
	ErrNewerFormat = errors.New("written in a newer format")
)

// castagnoli is the CRC-32C table. It must not be modified.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// textLine is a "key value" line with its offset in the file.
type textLine struct {
	off        int
	key, value string
}

// corruptAt returns an error that wraps ErrCorrupt, with the location and a description of the
// corruption.
func corruptAt(path string, offset int, format string, args ...any) error {
	return fmt.Errorf("%s: %w at offset %d: %s", path, ErrCorrupt, offset, fmt.Sprintf(format, args...))
}

// encodeText returns the contents of a text file: the header line "name version", the given lines,
// and the checksum line.
func encodeText(name, lines string) string { return sealText(fmt.Sprintln(name, textVersion) + lines) }

// sealText appends the checksum line to body.
func sealText(body string) string {
	return fmt.Sprintf("%scrc32c %08x\n", body, crc32.Checksum([]byte(body), castagnoli))
}

// decodeText verifies the checksum and the "name version" header of a text file, and returns the
// lines between them. It verifies the checksum first, so that a flipped bit in the version is
// reported as corruption rather than as a newer format. path is used only in error messages.
func decodeText(path, text, name string) (lines []textLine, err error) {
	newest := uint64(textVersion)
	if name == manifestName {
		newest = highDatabasesVersion
	}
	body, hasNewline := strings.CutSuffix(text, "\n")
	// sumOffset is the start of the last line, or 0 if there is only one line.
	sumOffset := strings.LastIndexByte(body, '\n') + 1
	sum, isSum := strings.CutPrefix(body[sumOffset:], "crc32c ")
	if !hasNewline || !isSum {
		return nil, corruptAt(path, len(text), "the checksum line at the end is missing: the file is truncated")
	}
	if want := fmt.Sprintf("%08x", crc32.Checksum([]byte(text[:sumOffset]), castagnoli)); sum != want {
		return nil, corruptAt(path, sumOffset, "checksum is %q, computed %s", sum, want)
	}
	for off := 0; off < sumOffset; {
		line, _, _ := strings.Cut(text[off:sumOffset], "\n")
		key, value, ok := strings.Cut(line, " ")
		if !ok {
			return nil, corruptAt(path, off, "a line without a value: %q", line)
		}
		lines = append(lines, textLine{off, key, value})
		off += len(line) + 1
	}
	if len(lines) == 0 || lines[0].key != name {
		return nil, corruptAt(path, 0, "it does not begin with %q", name)
	}
	version, err := strconv.ParseUint(lines[0].value, 10, 32)
	if err != nil || version == 0 {
		return nil, corruptAt(path, 0, "version %q is not a positive integer", lines[0].value)
	}
	if version > newest {
		return nil, fmt.Errorf(
			"%s: %w: version %d; this release supports versions up to %d: use the version of VegaDB that "+
				"wrote it, or a later one",
			path, ErrNewerFormat, version, newest)
	}
	return lines[1:], nil
}

// readText reads a text file. It rejects a file larger than maxTextBytes before allocating memory
// for it.
func readText(fs vfs.FS, path string) (string, error) {
	f, err := fs.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return "", err
	}
	if size > maxTextBytes {
		return "", corruptAt(path, maxTextBytes, "the file has %d bytes, more than the maximum of %d",
			size, maxTextBytes)
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if n != len(b) && err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	return string(b[:n]), nil
}
