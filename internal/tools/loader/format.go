package loader

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Format is a file format.
type Format string

// These are the supported formats. Auto is resolved to a concrete format before a file is read.
const (
	Auto Format = "auto"
	// JSONL has one record per line, and JSON is an array of records. The two formats differ only
	// when writing, and so do CSV and TSV.
	JSONL Format = "jsonl"
	JSON  Format = "json"
	CSV   Format = "csv"
	TSV   Format = "tsv"
	Lines Format = "lines"
	RESP  Format = "resp"
	RDB   Format = "rdb"
	// Valkey is the RDB variant for Valkey 9 and later, which cannot load hashes with expiring
	// fields from Redis's files. The two formats differ only when writing.
	Valkey Format = "valkey"
)

// IsTable reports whether f is CSV or TSV.
func (f Format) IsTable() bool { return f == CSV || f == TSV }

// IsJSON reports whether f is JSON or JSONL.
func (f Format) IsJSON() bool { return f == JSON || f == JSONL }

// ParseFormat returns the format with the name or extension s.
func ParseFormat(s string) (Format, error) {
	switch f := Format(strings.ToLower(s)); f {
	case Auto, JSONL, JSON, CSV, TSV, Lines, RESP, RDB, Valkey:
		return f, nil
	case "ndjson":
		return JSONL, nil
	case "tab":
		return TSV, nil
	case "txt", "plain", "lst", "words":
		return Lines, nil
	}
	return "", fmt.Errorf("unknown format %q: use auto, jsonl, json, csv, tsv, rdb, valkey, lines or resp", s)
}

// extensionOf returns the extension of name in lowercase, after removing .gz or .zst.
func extensionOf(name string) string {
	base := strings.ToLower(filepath.Base(name))
	base = strings.TrimSuffix(strings.TrimSuffix(base, ".gz"), ".zst")
	return strings.TrimPrefix(filepath.Ext(base), ".")
}

// formatOfName returns the format for the extension of name, or Auto if the extension is unknown.
func formatOfName(name string) Format {
	f, _ := ParseFormat(extensionOf(name))
	return cmp.Or(f, Auto)
}

// foreignExtensions lists the extensions of formats that users may ask for, but a dump cannot have.
var foreignExtensions = strings.Fields(`xlsx xlsm xlsb xls ods numbers psv xml html htm yaml yml toml ini
	md pdf sql db sqlite sqlite3 parquet avro orc arrow feather bson msgpack cbor aof resp
	zip 7z rar tar tgz bz2 xz lz4 br zstd gzip`)

// OutputFormat returns the format in which to write the named file. That is f or, for Auto, the
// format of the file's extension, with JSONL as the default. It returns an error if the extension
// stands for another format.
func OutputFormat(f Format, name string) (Format, error) {
	byName := formatOfName(name)
	if f == Auto {
		f = byName
	}
	isCompatible := f == byName || byName == Auto || byName == Lines || (f == Valkey && byName == RDB)
	switch extension := extensionOf(name); {
	case f == Lines:
		return f, fmt.Errorf("the lines format cannot store values: use a .jsonl or .rdb file, or --format")
	case slices.Contains(foreignExtensions, extension), f == RESP:
		return f, fmt.Errorf("cannot write %s in that format: use .jsonl, .json, .csv, .tsv or .rdb, "+
			"optionally followed by .gz or .zst", name)
	case !isCompatible:
		return f, fmt.Errorf("the format %s does not match the extension .%s", f, extension)
	case f == Auto:
		return JSONL, nil
	}
	return f, nil
}
