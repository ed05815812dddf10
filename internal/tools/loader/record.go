package loader

import (
	"errors"
	"fmt"

	"golang.org/x/text/encoding"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
)

// A Record is a key and its value, as read from or written to a file.
type Record struct {
	Key   []byte
	Value []byte
	// Typed is true if the value is not a string but, for example, a hash or a list. Value then
	// holds its DUMP payload.
	Typed bool
	// Accepted is true if a node has accepted the value before, as is the case for values in a
	// backup. Such a value is stored even if max-value-bytes has since been lowered.
	Accepted bool
	// ExpireAt is the expiration time in Unix milliseconds. Zero means no expiration.
	ExpireAt int64
	// TTL is the time to live in milliseconds, measured from when the record is stored. Zero means
	// no TTL. VegaDB's own dumps do not use this field.
	TTL int64
	// Version is the key's version when it was dumped, or 0 if it is unknown.
	Version uint64
	// Line is the 1-based number of the record's first line, or 0 for a binary format.
	Line int64
	// Offset is the record's byte offset in a binary file.
	Offset int64

	hasDatabase bool  // the file names the key's database, and Key is in its stored form
	number      int64 // how many records precede this one in the input
	written     bool  // some attempt has stored this record
	uncertain   bool  // some attempt to store this record had an unknown outcome
}

// noteOutcome records the result of an attempt to store r.
func (r *Record) noteOutcome(err error) {
	r.written = r.written || err == nil
	r.uncertain = r.uncertain || (err != nil && errors.Is(err, client.ErrUnknownOutcome))
}

// hasExpired reports whether Load has found that r's expiration time is in the past.
func (r *Record) hasExpired() bool { return r.TTL < 0 }

// span describes the location of the records from r through last, for use in error messages.
func (r *Record) span(last *Record) string {
	if r.Line > 0 {
		return fmt.Sprintf("lines %d to %d", r.Line, last.Line)
	}
	if last.Offset == 0 { // the input has no offsets, or this is its first record
		return fmt.Sprintf("the keys starting at %q", r.Key[:min(len(r.Key), 100)])
	}
	return fmt.Sprintf("the keys from byte %d to %d", r.Offset, last.Offset)
}

// ErrTooLong is wrapped in the LineError for a line or record that exceeds Options.MaxRecordBytes.
var ErrTooLong = errors.New("longer than the limit")

func tooLong(limit int) error { return fmt.Errorf("%w of %d bytes", ErrTooLong, limit) }

// A LineError describes a problem with one line or record of the input. The reader can continue
// with the next record.
type LineError struct {
	File   string // file name as given by the user
	Line   int64  // 1-based first line of the record, or 0 for a binary format
	Offset int64  // byte offset of the record, for a binary format
	Key    []byte // key of the record, for a binary format
	Err    error
}

func (e *LineError) Error() string { return fmt.Sprintf("%s: %v", e.Place(), e.Err) }

// Place returns the location of the error: the file name, followed by the line number or by the
// offset and key.
func (e *LineError) Place() string {
	if e.Line == 0 {
		db, key := database.Split(e.Key)
		place := fmt.Sprintf("%s: at byte %d: key %.64q", e.File, e.Offset, key)
		if db != 0 {
			place += fmt.Sprintf(" of database %d", db)
		}
		return place
	}
	return fmt.Sprintf("%s:%d", e.File, e.Line)
}

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

// A Reader reads records. Read fills in r, whose slices remain valid until the next call. It
// returns io.EOF at the end of the input. For an invalid record, it returns a *LineError, and the
// next call continues after that record. Any other error is fatal.
type Reader interface {
	Read(r *Record) error
}

// Writer writes records. The caller must call Flush at the end.
type Writer interface {
	Write(r *Record) error
	Flush() error
}

// Options configures how input is read.
type Options struct {
	Name   string // identifies the input in error messages
	Format Format
	// Encoding is the encoding of text without a byte order mark. Nil means UTF-8.
	Encoding encoding.Encoding
	// Database receives the records that name no database. If OnlyDatabase is set, a record that
	// names another database is invalid.
	Database     int
	OnlyDatabase bool
	// KeyColumn and ValueColumn select the JSON fields or table columns that hold the key and the
	// value. KeyColumn defaults to "key". In JSON, ValueColumn defaults to "value", and "." selects
	// the entire record. In a table, the entire row is the default.
	KeyColumn, ValueColumn string
	// AllowShortRows accepts the rows of a table that look like parts of a broken or truncated row.
	AllowShortRows bool
	// TrustRows accepts the rows of a table that look like a second header, or like several rows
	// between stray quotes.
	TrustRows bool
	// EmptyValues makes the lines format store empty values instead of line numbers.
	EmptyValues bool
	// MaxRecordBytes is the maximum size of a line or record. Zero means DefaultMaxRecordBytes.
	MaxRecordBytes int
}

// DefaultMaxRecordBytes is large enough for a base64-encoded 64 MiB value and its key.
const DefaultMaxRecordBytes = 96 << 20
