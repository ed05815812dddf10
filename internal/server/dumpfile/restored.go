package dumpfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// This file tells the files that a save may replace from those that somebody has restored.

// A LastSave is the data directory's record of the latest save. It is stored after the file has been
// replaced, so a crash can leave a file that is newer than the record, but never an older one.
type LastSave struct {
	rdb.Origin        // UnixMs is zero before the first save
	Node       string // the node's ID
	Entries    uint64 // see Writes
}

// A header holds what an export says about itself. All fields are zero for any other file.
type header struct {
	rdb.Origin
	// The position is set only in the files that a File has saved.
	node                     string
	entries, libraryRevision uint64
}

// positionFormat formats the position in a header.
const positionFormat = "%s %d %d"

func readHeader(path string) (h header) {
	file, err := os.Open(path)
	if err != nil {
		return h
	}
	defer file.Close()
	const headerBytes = 256
	r, err := rdb.NewReader(io.NewSectionReader(file, 0, headerBytes), rdb.Options{})
	if err != nil {
		return h
	}
	r.Next() // parses the header fields
	h.Origin = r.Header().Origin
	_, _ = fmt.Sscanf(r.Header().Position, positionFormat, &h.node, &h.entries, &h.libraryRevision)
	return h
}

// Verify returns an error if the file at path may have been restored, because it is older than the
// last save or holds other data. imported is Options.Imported. If last is nil, any export passes.
// The error continues a sentence that begins with the file's name.
func Verify(path string, imported []string, last *LastSave) error {
	h := readHeader(path)
	if last != nil && h.Cluster == last.Cluster {
		// The position reveals an older save even if the clock has been set back.
		if h.UnixMs < last.UnixMs || (h.node != "" && h.entries < last.Entries) {
			return errOlder
		}
		return nil
	}
	// Release 0.6.0 records only the position, for example if it has run here after a rollback.
	if last != nil && h.node != "" && h.node == last.Node {
		if h.entries < last.Entries {
			return errOlder
		}
		return nil
	}
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) || (err == nil && info.Size() == 0) {
		return nil
	}
	sum, err := Checksum(path)
	isImported := slices.Contains(imported, sum)
	switch {
	case err != nil:
		return fmt.Errorf("cannot be read (%w)", err)
	case isImported && last != nil && last.UnixMs != 0:
		return errOlder
	case isImported, last == nil && IsDisposable(path):
		return nil
	case IsDisposable(path):
		return errors.New("was exported from other data, or by an earlier release")
	}
	return ErrChanged
}

// ErrChanged is the error of Verify for a file that Redis has written since the import.
var ErrChanged = errors.New("is new or has changed since VegaDB first started here")

var errOlder = errors.New("is older than VegaDB's last save")

// record durably replaces the record of the last save. Except in New, the caller must hold
// f.writing.
func (f *File) record(last LastSave) error {
	if f.InMemory {
		return nil
	}
	// The file has changed already, so the next save must know that even if Store fails.
	f.last = &last
	return f.Store(last)
}
