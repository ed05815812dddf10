// Package loader imports and exports data. It reads and writes the file formats of `vega-client load` and
// `vega-client dump`.
//
//	in, err := loader.NewInput(file, loader.Options{Name: "users.jsonl"})
//	err = loader.Load(ctx, in, loader.LoadOptions{Store: loader.StoreIn(db, false)}, &progress)
//
// # Formats
//
//	jsonl   one JSON object per line: {"key":"…","value":"…","expire_at_ms":N,"version":N}.
//	        Bytes that are not UTF-8 are written as "key_base64" and "value_base64".
//	        When reading, "ttl_ms" is accepted as well, and a value that is not a
//	        string keeps its JSON text.
//	lines   one key per line; the value is the line's number, or empty.
//
//	rdb     a snapshot file of Redis or Valkey (package rdb). Keys of database n > 0 keep it.
//
// jsonl and rdb hold values of all types (typed.go). CSV, TSV and Redis's append-only files are refused.
//
// A byte order mark at the start is ignored. Lines end with LF or CR LF. Input compressed with gzip or zstd
// is detected by its first bytes.
//
// # Invariants
//
//   - Reading a dump gives exactly the original keys, values and expiry times.
//   - Every byte of a file is read. A snapshot that is followed by other data ends with an error.
//   - The memory use is limited for any input: a line or record above Options.MaxRecordBytes is refused,
//     and Load keeps at most Concurrency+2 batches in memory.
//   - A value becomes visible at one moment, with its expiry. One that does not fit into a batch is staged
//     (stage.go). So an interrupted Load can be repeated. Restore, undo, follow and a standby use the same path.
//   - An invalid line is always reported with its number and counted. Depending on LoadOptions.SkipBad, the
//     load skips it or stops.
//
// Dumps contain versions only for information. Loaded records get new versions, because a version is an
// index in the log of the key's group.
package loader
