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

// textVersion is the version of the formats of VEGA and FLOORS.
const textVersion = 1

// maxTextBytes is the maximum size of a text file. FLOORS with the maximum number of partitions needs less
// than half of it.
const maxTextBytes = 2 << 20

var (
	// ErrDamaged means that a file of the directory has changed since it was written.
	ErrDamaged = errors.New("damaged")
	// ErrNewerFormat means that this program does not know the format of the directory.
	ErrNewerFormat = errors.New("of a newer format")
)

// castagnoli is never changed.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// textLine is a "key value" line with its offset in the file.
type textLine struct {
	off        int
	key, value string
}

// damagedAt returns ErrDamaged with the place of the damage and a description.
func damagedAt(path string, offset int, format string, args ...any) error {
	return fmt.Errorf("%s: %w at offset %d: %s", path, ErrDamaged, offset, fmt.Sprintf(format, args...))
}

// textFile returns the content of a file: its first line "name version", the lines, and the checksum.
func textFile(name, lines string) string { return sealText(fmt.Sprintln(name, textVersion) + lines) }

// sealText appends the line with the checksum.
func sealText(body string) string {
	return fmt.Sprintf("%scrc32c %08x\n", body, crc32.Checksum([]byte(body), castagnoli))
}

// openText verifies the checksum of a text and its first line "name version".
// It returns the lines between the first line and the checksum.
func openText(path, text, name string) (lines []textLine, err error) {
	body, hasEnd := strings.CutSuffix(text, "\n")
	at := strings.LastIndexByte(body, '\n') + 1
	sum, isSum := strings.CutPrefix(body[at:], "crc32c ")
	if !hasEnd || !isSum {
		return nil, damagedAt(path, len(text), "the checksum line at the end is missing: the file is cut short")
	}
	if want := fmt.Sprintf("%08x", crc32.Checksum([]byte(text[:at]), castagnoli)); sum != want {
		return nil, damagedAt(path, at, "checksum is %q, computed %s", sum, want)
	}
	for off := 0; off < at; {
		line, _, _ := strings.Cut(text[off:at], "\n")
		key, value, ok := strings.Cut(line, " ")
		if !ok {
			return nil, damagedAt(path, off, "a line without a value: %q", line)
		}
		lines = append(lines, textLine{off, key, value})
		off += len(line) + 1
	}
	if len(lines) == 0 || lines[0].key != name {
		return nil, damagedAt(path, 0, "it does not begin with %q", name)
	}
	version, err := strconv.ParseUint(lines[0].value, 10, 32)
	if err != nil || version == 0 {
		return nil, damagedAt(path, 0, "version %q is not a number from 1 on", lines[0].value)
	}
	if version > textVersion {
		return nil, fmt.Errorf(
			"%s: %w: version %d; this program knows versions up to %d: "+
				"use the version of VegaDB that wrote it, or a later one",
			path, ErrNewerFormat, version, textVersion)
	}
	return lines[1:], nil
}

// readText reads a small file. It checks the size before it allocates memory.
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
		return "", damagedAt(path, maxTextBytes, "it has %d bytes, at most %d are expected", size, maxTextBytes)
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if n != len(b) && err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	return string(b[:n]), nil
}
