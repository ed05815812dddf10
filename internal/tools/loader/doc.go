// Package loader imports and exports data. It implements the file formats of `vega-client load` and
// `vega-client dump`, and writes the records to a cluster in batches.
//
//	in, err := loader.NewInput(file, loader.Options{Name: "users.jsonl"})
//	err = loader.Load(ctx, in, loader.LoadOptions{Store: loader.StoreIn(db, false)}, &progress)
//
// # Formats
//
//	jsonl   JSON objects, one after another or in an array, in our own form or in the forms of
//	        redis-dump and RIOT (json_record.go). They can hold every type (typed.go).
//	csv     A table whose rows are hashes, separated by commas, semicolons or tabs.
//	lines   One key per line. The value is the line number, or empty.
//	rdb     A Redis or Valkey snapshot file (see package rdb).
//	resp    Commands in the Redis protocol. They are run by Pipe instead of Load.
//
// Text passes through package textfile, and its lines may end with LF, CR LF or CR. Input that is
// compressed with gzip or zstd is recognized by its first bytes.
//
// # Invariants
//
//   - Reading a dump reproduces the original keys, values and expiration times exactly. A table
//     cannot carry everything, so its writer reports each key that it would change.
//   - No row of a table is dropped, joined or shifted on a guess. A row that looks like part of a row,
//     like several rows or like another header is an error, unless an option accepts it.
//   - The records of one key are applied in file order.
//   - Every byte of a file is read. If a snapshot is followed by other data, reading ends with an
//     error.
//   - Memory use is bounded for any input. A line or record larger than Options.MaxRecordBytes is
//     rejected, and Load holds at most 2×Concurrency batches of records in memory.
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
