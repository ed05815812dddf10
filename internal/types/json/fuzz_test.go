package json_test

import (
	standard "encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// These tests fuzz the three kinds of untrusted input to the JSON commands: JSON text, paths, and
// the CBOR data in RESTORE payloads.
//
// The helpers are in json_test.go. db.do runs a command on an in-memory store and returns the raw
// RESP reply, db.want also requires a given reply, and db.wantDocument requires a key to hold a
// given JSON text. A large document is split into several stored records, and it is consistent if
// its recorded size is accurate and all of its records are reachable, which db.checkRecords
// verifies. shapes()[i].document(n) generates about n bytes of JSON: an array of objects for i = 0,
// a flat object for 1, and an object of objects for 3.

// textOf returns the JSON text of the document at key, after checking that the text round-trips
// through JSON.SET.
func (db *database) textOf(key string) string {
	db.checkRecords(key)
	reply, _, _ := resp.CutReply([]byte(db.do("JSON.GET", key)))
	text := string(reply.Bulk)
	db.want(ok, "JSON.SET", "again", "$", text)
	db.wantDocument("again", text)
	return text
}

// FuzzParse compares the parser with encoding/json. The standard library is more lenient in that it
// accepts invalid UTF-8, unpaired surrogates and deeper nesting.
func FuzzParse(f *testing.F) {
	for _, text := range []string{
		`{"a":[1,-0,1.5e3,"\u00e9\n\ud83d\ude00"],"a":null,"":{}}`, `[1,]`, ` true`, `1e999`, `"\ud800"`,
		`18446744073709551616`, shapes()[3].document(2500),
	} {
		f.Add(text)
	}
	db := newDatabase(f)
	f.Fuzz(func(t *testing.T, text string) {
		db.t = t
		var want, got any
		err := standard.Unmarshal([]byte(text), &want)
		if reply := db.do("JSON.SET", "k", "$", text); reply != ok {
			// Valid input for encoding/json may be rejected only for one of these reasons.
			stricter := strings.Contains(reply, "UTF-8") || strings.Contains(reply, "recursion") ||
				strings.Contains(reply, "invalid escape") || strings.Contains(reply, "out of range")
			if (err == nil && !stricter) || !strings.Contains(reply, " at line ") {
				t.Fatalf("JSON.SET of %q = %q, want an error only for invalid JSON, and "+
					"with a line number", text, reply)
			}
			return
		}
		stored := db.textOf("k")
		if err != nil || standard.Unmarshal([]byte(stored), &got) != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q was stored as %q, want valid JSON with the same value (encoding/json error "+
				"for the input: %v)", text, stored, err)
		}
	})
}

// FuzzPath runs a range of commands with arbitrary paths on a document that contains every kind of
// record. A command that fails must leave the document unchanged, and one that succeeds must leave
// it consistent.
func FuzzPath(f *testing.F) {
	for _, path := range []string{
		"$..*", ".a[-1].b", `$['o', "s"]`, "$.l[1:900:7,0]", `$..[?(@.b=~"^x" || !(@>=$.n) && @!=null)]`, "$[?",
	} {
		// Pair each seed path with each of the 12 commands below.
		for i := range uint8(12) {
			f.Add(path, i)
		}
	}
	commands := []string{
		"JSON.GET", "JSON.RESP", "JSON.OBJKEYS", "JSON.DEL", "JSON.CLEAR", "JSON.ARRPOP", "JSON.SET [{}]",
		`JSON.MERGE {"a":null,"c":{"d":1}}`, "JSON.NUMMULTBY 1.5", `JSON.STRAPPEND "x"`,
		"JSON.ARRINSERT 0 []", "JSON.ARRTRIM 1 -2",
	}
	// The string s, the array l and the object o exceed the 2,048-byte inline limit, so each is
	// stored in records of its own.
	text := `{"a":[1,{"b":"xy","a":[]}],"n":2.5,"s":"` + strings.Repeat("s", 2100) + `","l":` +
		shapes()[0].document(2600) + `,"o":` + shapes()[1].document(2600) + `}`
	db := newDatabase(f)
	f.Fuzz(func(t *testing.T, path string, commandIndex uint8) {
		db.t = t
		db.want(ok, "JSON.SET", "k", "$", text)
		words := strings.Fields(commands[int(commandIndex)%len(commands)])
		args := toArgs(append([]string{words[0], "k", path}, words[1:]...))
		// Apply the command as a log entry with limits, so that an expensive path fails quickly.
		db.Entry = command.AppendCall(command.Begin(db.Entry[:0]), args)
		db.Entry = command.AppendLimits(db.Entry, command.Limits{Work: 1 << 20, Reply: 1 << 20})
		failed := false
		db.Apply(command.SinkFunc(func(_ int, r *command.Result) { failed = r.Bytes[0] == '-' }))
		if failed {
			db.wantDocument("k", text)
		} else if db.do("EXISTS", "k") == ":1\r\n" {
			db.textOf("k")
		}
	})
}

// FuzzRestoreCBOR checks that any CBOR payload that RESTORE accepts yields a consistent document.
// The seeds are the valid hex-encoded examples in dump_test.go. payload(4, data) wraps data as a
// DUMP payload in version 4 of Redis's JSON format, which is the version that uses CBOR.
func FuzzRestoreCBOR(f *testing.F) {
	for digits := range cborCases {
		f.Add(fromHex(digits))
	}
	db := newDatabase(f)
	f.Fuzz(func(t *testing.T, data string) {
		db.t = t
		if db.do("RESTORE", "k", "0", payload(4, data), "REPLACE") == ok {
			db.textOf("k")
		}
	})
}
