package loader

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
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

	written bool // an earlier attempt already stored this record
}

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

// Format is a file format.
type Format string

// These are the supported formats. Auto is resolved to a concrete format before a file is read.
const (
	Auto  Format = "auto"
	JSONL Format = "jsonl"
	Lines Format = "lines"
	RDB   Format = "rdb"
	// Valkey is the RDB variant for Valkey 9 and later, which cannot load hashes with expiring
	// fields from Redis's files. The two formats differ only when writing.
	Valkey Format = "valkey"
)

// errTable is returned for CSV and TSV files. If they were read as plain lines, each row would
// become a single key.
var errTable = errors.New(
	`CSV and TSV are not supported: use JSONL, with a line such as {"key":"k","value":"v"} for each record`)

// ParseFormat returns the format with the name or extension s.
func ParseFormat(s string) (Format, error) {
	switch f := Format(strings.ToLower(s)); f {
	case Auto, JSONL, Lines, RDB, Valkey:
		return f, nil
	case "ndjson", "json":
		return JSONL, nil
	case "txt", "plain", "lst", "words":
		return Lines, nil
	case "csv", "tsv", "tab":
		return "", errTable
	}
	return "", fmt.Errorf("unknown format %q: use auto, jsonl, lines, rdb or valkey", s)
}

// DetectFormat returns the format for the extension of name, after removing .gz or .zst. It returns Auto if
// the extension is unknown.
func DetectFormat(name string) (Format, error) {
	base := strings.ToLower(filepath.Base(name))
	base = strings.TrimSuffix(strings.TrimSuffix(base, ".gz"), ".zst")
	f, err := ParseFormat(strings.TrimPrefix(filepath.Ext(base), "."))
	if err != nil && !errors.Is(err, errTable) {
		return Auto, nil
	}
	return f, err
}

// ErrTooLong is wrapped in the LineError for a line or record that exceeds Options.MaxRecordBytes.
var ErrTooLong = errors.New("longer than the limit")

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
		return fmt.Sprintf("%s: at byte %d: key %.64q", e.File, e.Offset, e.Key)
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
	// KeyColumn and ValueColumn select the JSONL fields that hold the key and the value. They
	// default to "key" and "value". A ValueColumn of "." selects the entire line.
	KeyColumn, ValueColumn string
	// EmptyValues makes the lines format store empty values instead of line numbers.
	EmptyValues bool
	// MaxRecordBytes is the maximum size of a line or record. Zero means DefaultMaxRecordBytes.
	MaxRecordBytes int
}

// DefaultMaxRecordBytes is large enough for a base64-encoded 64 MiB value and its key.
const DefaultMaxRecordBytes = 96 << 20
