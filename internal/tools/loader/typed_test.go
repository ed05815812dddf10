package loader

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// farFuture is an expiration time in the year 2096, in Unix milliseconds.
const farFuture = 4_000_000_000_000

// typedLines contains "typed" (non-string) values and one string, formatted exactly as a JSONL dump
// writes them.
const typedLines = `{"key":"l","value_type":"list","value":["a","","b"],"expire_at_ms":4000000000000}
{"key":"s","value_type":"set","value":["m\n"]}
{"key":"z","value_type":"zset","value":[["a","-Inf"],["b","1.5"]]}
{"key":"h","value_type":"hash","value":{"b":"1","a":"2"}}
{"key":"text","value":"v"}
`

func TestTypedValues_RoundTrip(t *testing.T) {
	for _, format := range []Format{JSONL, RDB} {
		in, err := NewInput(strings.NewReader(typedLines), Options{Name: "x.jsonl"})
		if err != nil {
			t.Fatal(err)
		}
		var file bytes.Buffer
		copyAll(t, in, &file, format)
		// The name has no extension, so the format must be detected from the content.
		again, err := NewInput(&file, Options{Name: "unknown"})
		if err != nil || again.Format != format {
			t.Fatalf("NewInput() detected %s, %v, want %s", again.Format, err, format)
		}
		var lines bytes.Buffer
		// Converting back to JSONL must reproduce the original text.
		copyAll(t, again, &lines, JSONL)
		if lines.String() != typedLines {
			t.Errorf("after a round trip through %s, got:\n%swant:\n%s", format, lines.String(), typedLines)
		}
	}
}

// copyAll writes every record from in to out in format f.
func copyAll(t *testing.T, in Reader, out io.Writer, f Format) {
	t.Helper()
	w, err := NewWriter(out, f)
	if err != nil {
		t.Fatal(err)
	}
	for {
		var r Record
		if err := in.Read(&r); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if err := w.Write(&r); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
}

// TestTypedValues_FallBackToDumpPayload checks that a set with a non-UTF-8 member, which has no
// readable JSON form, round-trips as a DUMP payload. It also checks the errors for malformed
// readable values.
func TestTypedValues_FallBackToDumpPayload(t *testing.T) {
	payload := rdb.Dump(&rdb.Value{Type: rdb.Set, Elements: []rdb.Element{{Key: []byte{0xff}}}})
	var file bytes.Buffer
	w := newJSONWriter(&file, false)
	if err := w.Write(&Record{Key: []byte("s"), Value: payload, Typed: true}); err != nil {
		t.Fatal(err)
	}
	w.Flush()
	in, _ := NewInput(&file, Options{})
	var r Record
	if err := in.Read(&r); err != nil || !r.Typed || !bytes.Equal(r.Value, payload) {
		t.Errorf("Read() returned %+v, %v, want a typed record with the same payload", r, err)
	}
	for line, want := range map[string]string{
		`{"key":"k","value_type":"hash","value":["a"]}`:       "not an object",
		`{"key":"k","value_type":"list","value":[]}`:          "no elements",
		`{"key":"k","value_type":"zset","value":[["a","x"]]}`: "not a score",
		`{"key":"k","value_type":"MBbloom--","value":[]}`:     "value_base64",
	} {
		in, _ := NewInput(strings.NewReader(line), Options{Format: JSONL})
		if err := in.Read(&r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read() of %s = %v, want an error with %q", line, err, want)
		}
	}
}

// The records have the forms of redis-dump and RIOT, and must equal the records of typedLines.
func TestTypedValues_AreReadFromOtherExports(t *testing.T) {
	const exports = `[{"key":"l","type":"LIST","value":["a","","b"],"ttl":4000000000000},
{"db":0,"key":"s","ttl":-1,"type":"set","value":["m\n","m\n"]},
{"key":"z","type":"zset","value":[{"value":"a","score":"-Infinity"},{"value":"b","score":1.5}]},
{"key":"h","type":"hash","value":{"b":1,"a":2,"c":null}},
{"key":"text","type":"string","ttl":0,"value":"v"},
{"key":"j","type":"json","value":"{\"n\": 1.0}"},
{"key":"x","type":"stream","value":[{"id":"1-1","body":{"f":"v"}}]}]`
	records, bad := readAll(t, []byte(exports), Options{})
	want, _ := readAll(t, []byte(typedLines), Options{})
	if len(bad) > 0 || len(records) != len(want)+2 {
		t.Fatalf("read %d records and the errors %v, want 7 records", len(records), bad)
	}
	for i, w := range want {
		if r := records[i]; !bytes.Equal(r.Value, w.Value) || r.ExpireAt != w.ExpireAt {
			t.Errorf("record %d = %+v, want %+v", i, r, w)
		}
	}
	got := Describe(records[5].Value) + " " + Describe(records[6].Value)
	if want := `ReJSON-RL {"n":1.0} stream {"1-1":{"f":"v"}}`; got != want {
		t.Errorf("the last records are %s, want %s", got, want)
	}
}

func TestDescribe_ShowsTheElements(t *testing.T) {
	entries := []rdb.StreamEntry{
		{ID: rdb.StreamID{Ms: 1}, Fields: bytes.Fields([]byte("b 1 a 2"))},
		{ID: rdb.StreamID{Ms: 1, Seq: 1}, Fields: bytes.Fields([]byte("c 3"))},
	}
	for want, v := range map[string]rdb.Value{
		`stream {"1-0":{"b":"1","a":"2"},"1-1":{"c":"3"}}`: {Type: rdb.StreamType, Stream: &rdb.Stream{Entries: entries, Last: entries[1].ID, Added: 2}},
		`stream {}`: {Type: rdb.StreamType, Stream: &rdb.Stream{}},
		// The field's expiration time is omitted.
		`hash {"f":"v"}`: {Type: rdb.Hash, Elements: []rdb.Element{{Key: []byte("f"), Value: []byte("v"), ExpireAt: farFuture}}},
		// The member is not valid UTF-8, so only the size of the DUMP payload is shown.
		`set of 14 bytes`: {Type: rdb.Set, Elements: []rdb.Element{{Key: []byte{0xff}}}},
	} {
		if got := Describe(rdb.Dump(&v)); got != want {
			t.Errorf("Describe() = %s, want %s", got, want)
		}
	}
}
