// Package loader imports and exports data. It implements the file formats of `vega-client load` and
// `vega-client dump`, and writes the records to a cluster in batches.
//
//	in, err := loader.NewInput(file, loader.Options{Name: "users.jsonl"})
//	err = loader.Load(ctx, in, loader.LoadOptions{Store: loader.StoreIn(db, false)}, &progress)
//
// # Formats
//
//	jsonl   One JSON object per line: {"key":"…","value":"…","expire_at_ms":N,"version":N}.
//	        Keys and values that are not valid UTF-8 are written as "key_base64" and
//	        "value_base64". On input, "ttl_ms" is also accepted, and a value that is
//	        not a JSON string is stored as its JSON text.
//	lines   One key per line. The value is the line number, or empty.
//	rdb     A Redis or Valkey snapshot file (see package rdb). Keys are loaded into
//	        the database that they came from.
//
// The jsonl and rdb formats can hold values of every type (typed.go). CSV, TSV and Redis
// append-only files are rejected.
//
// A leading byte order mark is ignored, and lines may end with LF or CR LF. Input that is
// compressed with gzip or zstd is recognized by its first bytes.
//
// # Invariants
//
//   - Reading a dump reproduces the original keys, values and expiration times exactly.
//   - Every byte of a file is read. If a snapshot is followed by other data, reading ends with an
//     error.
//   - Memory use is bounded for any input. A line or record larger than Options.MaxRecordBytes is
//     rejected, and Load holds at most Concurrency+2 batches of records in memory.
//   - Each value becomes visible atomically, together with its expiration time, so it is safe to
//     rerun an interrupted Load. A value that is too large for a batch is staged: it is uploaded in
//     chunks and then installed in one step (stage.go). Restore, undo, follow and standby use the
//     same code path.
//   - An invalid line is always counted and reported with its line number. LoadOptions.SkipBad
//     determines whether the load then skips the line or stops.
//
// The versions in a dump are informational only. Loaded records receive new versions, because a
// version is an index into the log of the key's Raft group.
package loader
