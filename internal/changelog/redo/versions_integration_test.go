//go:build integration || long

package redo_test

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
)

func TestRecord_OfASmallWriteIsSmallHoweverNewItsCommandIs(t *testing.T) {
	const fields, fieldsPerCommand, maxRecordBytes = 1_000_000, 1000, 32
	table := futureTable(t)
	source := commandtest.New(t, table, 2)
	replica := commandtest.New(t, table, 2)
	for first := 0; first < fields; first += fieldsPerCommand {
		args := bytes.Fields([]byte("HSET h"))
		for i := range fieldsPerCommand {
			args = append(args, strconv.AppendInt(nil, int64(first+i), 10), []byte("v"))
		}
		source.Run(args)
		replica.Run(args)
	}
	for _, line := range []string{"T.NEW h 1", "T.OLD h 2"} {
		r := record(source, line)
		if len(r.Ops) > maxRecordBytes {
			t.Errorf("%s recorded %d bytes, want at most %d", line, len(r.Ops), maxRecordBytes)
		}
		if err := redo.NewApplier(table).Apply(replica.Data, r); err != nil {
			t.Fatal(err)
		}
	}
	got := replica.Line("HMGET h 1 2") + replica.Line("HLEN h")
	if want := "*2\r\n$3\r\nnew\r\n$5\r\nfixed\r\n:1000000\r\n"; got != want {
		t.Errorf("after the replay, two fields and the length are %q, want %q", got, want)
	}
}
