package script

import (
	"bytes"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A record is one line of testdata/recorded.tsv, which lets the tests compare the engine with Redis
// without running a Redis server. The first column is a script, with "⏎" in place of each newline.
// The second is the reply that Redis 7.2 returned for it, as a quoted Go string. If the engine's
// reply is known to differ, it appears in a third column. Those differences are explained in
// docs/redis-compatibility.md.
type record struct{ script, redis, ours string }

// readRecords parses testdata/recorded.tsv. For a line without a third column, the expected engine
// reply (record.ours) is the same as the Redis reply.
func readRecords(t *testing.T) []record {
	data, err := os.ReadFile("testdata/recorded.tsv")
	if err != nil {
		t.Fatal(err)
	}
	var list []record
	for line := range strings.Lines(string(data)) {
		columns := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		r := record{script: strings.ReplaceAll(columns[0], "⏎", "\n")}
		for i, column := range columns[1:] {
			text, err := strconv.Unquote(column)
			if err != nil {
				t.Fatalf("line %s has a column that is not a quoted string: %v", line, err)
			}
			if i == 0 {
				r.redis = text
			}
			r.ours = text
		}
		list = append(list, r)
	}
	return list
}

// evaluate runs source and returns its RESP2 reply. The only available commands are ECHO and PING.
func evaluate(e *Engine, source string) string {
	w := resp.Writer{Proto: 2}
	s, err := e.Load(source)
	if err != nil {
		return "-" + err.Error() + "\r\n"
	}
	e.Run(&w, s, Input{Call: echo})
	return string(w.Buf)
}

// echo is a fake Input.Call that implements ECHO and PING, and rejects all other commands.
func echo(dst []byte, version int, args [][]byte) []byte {
	w := resp.Writer{Buf: dst, Proto: version}
	switch command := string(bytes.ToUpper(args[0])); {
	case command == "ECHO" && len(args) == 2:
		w.Bulk(args[1])
	case command == "PING" && len(args) == 1:
		w.Simple("PONG")
	default:
		w.Errorf("ERR", "Unknown Redis command called from script")
	}
	return w.Buf
}

var addressPattern = regexp.MustCompile(`(table|function|thread|userdata): 0x[0-9a-f]+`)

// sameReply reports whether two replies are equal, ignoring the addresses of tables and functions.
func sameReply(a, b string) bool {
	return a == b || addressPattern.ReplaceAllString(a, "$1") == addressPattern.ReplaceAllString(b, "$1")
}

func TestScripts_MatchRecordedRedisReplies(t *testing.T) {
	e := New(Options{})
	records := readRecords(t)
	// Do not let a truncated file pass by comparing almost nothing.
	if len(records) < 300 {
		t.Fatalf("read %d records, want at least 300", len(records))
	}
	for _, r := range records {
		if got := evaluate(e, r.script); !sameReply(got, r.ours) {
			t.Errorf("%s\ngot  %.300q\nwant %.300q", r.script, got, r.ours)
		}
	}
}
