package loader

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// Record is one key with its value, read from or written to a file.
type Record struct {
	Key   []byte
	Value []byte
	// Typed is true if the value is a hash, a list or of another type. Value is then what DUMP
	// returns for it.
	Typed bool
	// Accepted is true if a node has stored the value before, as in a backup. It is then stored even if max-value-bytes
	// is lower now.
	Accepted bool
	// ExpireAt is the expiry time in unix milliseconds; 0: never.
	ExpireAt int64
	// TTL is the time to live in milliseconds, counted from the time when the record is stored; 0: none.
	// Dumps of VegaDB do not use it.
	TTL int64
	// Version is the version of the record when it was dumped; 0: unknown.
	Version uint64
	// Line is the number of the record's first line, from 1; 0: the file has no lines.
	Line int64
	// Offset is the beginning of the record in a file without lines.
	Offset int64

	written bool // by an earlier attempt to store its batch
}

// span describes where the records from r to last are in their file.
func (r *Record) span(last *Record) string {
	if r.Line > 0 {
		return fmt.Sprintf("lines %d to %d", r.Line, last.Line)
	}
	if last.Offset == 0 { // the input has no offsets, or this is its first record
		return fmt.Sprintf("the keys from %q on", r.Key[:min(len(r.Key), 100)])
	}
	return fmt.Sprintf("the keys from byte %d to %d", r.Offset, last.Offset)
}

// Format is a file format.
type Format string

// The formats. Auto is replaced by DetectFormat before a file is read.
const (
	Auto  Format = "auto"
	JSONL Format = "jsonl"
	Lines Format = "lines"
	RDB   Format = "rdb"
	// Valkey is RDB for Valkey 9 and later, which does not load hashes whose fields expire from
	// Redis's files. Both are read in the same way.
	Valkey Format = "valkey"
)

// errTable refuses CSV and TSV. Read as plain lines, each whole row would become a key.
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

// ErrTooLong is wrapped by the LineError of a line or record above the limit.
var ErrTooLong = errors.New("longer than the limit")

// LineError is the error of one line or record of the input. The reader can continue with the next one.
type LineError struct {
	File   string // file name as given by the user
	Line   int64  // the record's first line, from 1; 0: the file has no lines
	Offset int64  // of the record, if the file has no lines
	Key    []byte // of the record, if the file has no lines
	Err    error
}

func (e *LineError) Error() string { return fmt.Sprintf("%s: %v", e.Place(), e.Err) }

// Place names the file, and the line or the key.
func (e *LineError) Place() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: at byte %d: key %.64q", e.File, e.Offset, e.Key)
	}
	return fmt.Sprintf("%s:%d", e.File, e.Line)
}

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

// Reader reads records. Read fills r; its slices are valid until the next call. Read returns io.EOF at the
// end, and a *LineError for an invalid record; the next call then continues after that record. After any
// other error the reader cannot continue.
type Reader interface {
	Read(r *Record) error
}

// Writer writes records. The caller must call Flush at the end.
type Writer interface {
	Write(r *Record) error
	Flush() error
}

// Options configure how input is read.
type Options struct {
	Name   string // for messages
	Format Format
	// KeyColumn and ValueColumn choose the fields of JSONL. Empty means "key" and "value". A ValueColumn
	// of "." means the whole line.
	KeyColumn, ValueColumn string
	// EmptyValues stores empty values for the format lines, instead of line numbers.
	EmptyValues bool
	// MaxRecordBytes is the maximum size of a line or record; 0: DefaultMaxRecordBytes.
	MaxRecordBytes int
}

// DefaultMaxRecordBytes has room for a value of 64 MiB in base64 and its key.
const DefaultMaxRecordBytes = 96 << 20
