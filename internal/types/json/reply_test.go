package json_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// A short JSON read can ask for a huge reply, for example with a long INDENT string. These tests
// check that the server enforces its reply size limit, the output-limit setting, before it
// allocates such a reply.
//
// newDatabase returns an empty in-memory store, and db.want(ok, args...) runs a command on it and
// requires the reply OK. resptest.Bulk encodes a string as a RESP bulk reply.

// read executes a read command with the given reply limit. It returns the reply and the number of
// bytes allocated.
func (db *database) read(limit int64, args ...string) (reply string, allocated uint64) {
	db.Data.LockAll()
	defer db.Data.UnlockAll()
	db.W.Buf = nil
	request := toArgs(args)
	call := &command.Call{Limits: command.Limits{Reply: limit}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	call.Read(db.Commands.Lookup(request[0]), request, &db.W, db, db.Now, 1)
	runtime.ReadMemStats(&after)
	return string(db.W.Buf), after.TotalAlloc - before.TotalAlloc
}

// Each request would produce a reply larger than the 256 MiB limit from a document of at most about
// 1 MiB, through whitespace options or repetition. It must be rejected without allocating that
// reply.
func TestGet_RejectsALongReplyBeforeBuildingIt(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "deep", "$", strings.Repeat(`{"a":`, 100)+"1"+strings.Repeat("}", 100))
	db.want(ok, "JSON.SET", "s", "$", `["`+strings.Repeat("x", 1<<20)+`"]`)
	space := strings.Repeat(" ", 1<<20)
	paths := []string{"JSON.GET", "s"}
	keys := []string{"JSON.MGET"}
	for i := range 300 {
		// The padding makes 300 distinct paths that all select the same 1 MiB string.
		paths = append(paths, "$["+space[:i]+"0]")
		keys = append(keys, "s")
	}
	for name, args := range map[string][]string{
		"indent":    {"JSON.GET", "deep", "INDENT", space, "$..*"},
		"newline":   {"JSON.GET", "deep", "NEWLINE", space, "$..*"},
		"space":     {"JSON.GET", "deep", "SPACE", space, "$..*"},
		"selectors": {"JSON.GET", "s", "$[0" + strings.Repeat(",0", 300) + "]"},
		"paths":     paths,
		"keys":      append(keys, "$"),
	} {
		reply, allocated := db.read(256<<20, args...)
		if !strings.Contains(reply, "output-limit") || allocated > 32<<20 {
			t.Errorf("%s: got reply %.60q after allocating %d MiB, want the output-limit error and at most 32 MiB",
				name, reply, allocated>>20)
		}
	}
}

// A reply that is much larger than its document is first measured and then built in a second pass.
// The result must be correct, even if it is exactly as large as the limit allows.
func TestGet_BuildsALongReplyThatFits(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "k", "$", `{"a":[[],{},"",1],"b":{"c":[2]}}`)
	// In this template, ">" stands for one level of indentation.
	const template = "{\n>\"a\": [\n>>[],\n>>{},\n>>\"\",\n>>1\n>],\n>\"b\": {\n>>\"c\": [\n>>>2\n>>]\n>}\n}"
	indent := strings.Repeat("[", 1<<19)
	text := strings.ReplaceAll(template, ">", indent)
	args := []string{"JSON.GET", "k", "INDENT", indent, "NEWLINE", "\n", "SPACE", " "}
	reply, allocated := db.read(int64(len(resptest.Bulk(text))), args...)
	if reply != resptest.Bulk(text) || allocated > 2*uint64(len(text))+32<<20 {
		t.Errorf("JSON.GET returned %d bytes, want the expected text of %d bytes; allocated %d MiB, want "+
			"at most twice the text plus 32 MiB", len(reply), len(resptest.Bulk(text)), allocated>>20)
	}

	text = `"` + strings.Repeat("x", 1<<20) + `"`
	db.want(ok, "JSON.SET", "k", "$", text)
	// JSON.MGET repeats a 1 MiB document six times, between two nulls for the missing key "no".
	want := "*8\r\n$-1\r\n" + strings.Repeat(resptest.Bulk(text), 6) + "$-1\r\n"
	if reply, _ := db.read(8<<20, strings.Fields("JSON.MGET no k k k k k k no .")...); reply != want {
		t.Errorf("JSON.MGET returned %d bytes, want the expected reply of %d bytes", len(reply), len(want))
	}
}
