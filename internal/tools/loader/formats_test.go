package loader

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
)

// formatRecords renders each record as "line:key=value", followed by each invalid line as "!line".
func formatRecords(records []Record, bad []*LineError) string {
	var parts []string
	for _, r := range records {
		parts = append(parts, fmt.Sprintf("%d:%s=%s", r.Line, r.Key, r.Value))
	}
	for _, b := range bad {
		parts = append(parts, fmt.Sprintf("!%d", b.Line))
	}
	return strings.Join(parts, " ")
}

// TestFormats_AreReadAsDescribed parses small inputs in each text format. The expected results use
// the notation of formatRecords. For example, "2:b=y !1" means that line 2 sets b to y and that
// line 1 is invalid.
func TestFormats_AreReadAsDescribed(t *testing.T) {
	values := Options{Format: CSV, ValueColumn: "v"}
	for _, c := range []struct {
		name, text, want string
		o                Options
	}{
		{"lines with line numbers as values", "apple\nbanana\n", "1:apple=1 2:banana=2", Options{Format: Lines}},
		{"lines with empty values", "apple\nbanana", "1:apple= 2:banana=", Options{Format: Lines, EmptyValues: true}},
		{"CR LF, a BOM and empty lines", "\xEF\xBB\xBFapple\r\n\r\nbanana\r\n", "1:apple=1 3:banana=3", Options{Format: Lines}},
		{"lines that end with CR", "apple\rbanana\r", "1:apple=1 2:banana=2", Options{Format: Lines}},
		{"lines in UTF-16", "\xFF\xFE\xE9\x00\n\x00", "1:é=1", Options{Format: Lines}},
		{"lines in a named encoding", "\xE9\n", "1:é=1", Options{Format: Lines, Encoding: charmap.Windows1252}},
		{"JSON after a blank line, named .txt", "\r\n" + `{"Key":1.0,"Value":"b"}`, "2:1.0=b", Options{Name: "x.txt"}},
		{"auto by content: jsonl", `{"key":"a","value":"b"}`, "1:a=b", Options{Name: "-"}},
		{"an indented array", "[{\n\"key\": \"a\",\n\"value\": {\n\"x\": 1}},\n7,\n" + `{"key":"b","value":2}]`,
			`1:a={"x":1} 6:b=2 !5`, Options{}},
		{"an incomplete line", `{"key":"a",` + "\n" + `{"key":"b","value":2}`, "2:b=2 !1", Options{}},
		{"a comma after a line", `{"key":"a","value":1},` + "\n" + `{"key":"b","value":2}`, "1:a=1 2:b=2 !1", Options{}},
		{"a title that is the name of the key column", "SKU\nSKU;v\n007;a\n", "3:007=a", Options{KeyColumn: "sku", ValueColumn: "v"}},
		{"a table of one column", "SKU\n007\n", "2:007=007", Options{KeyColumn: "sku", ValueColumn: "sku"}},
		{"a table below a title", "Prices, \"new\"\r\r;;\r SKU ;v\r007;\"a;\rb\"\r;;\rB;27\"\rC;v;x\r;x",
			"5:007=a;\rb 8:B=27\" !9 !10", Options{KeyColumn: "sku", ValueColumn: "V"}},
		{"spaces around keys", "v, key\na, 7 \n\"b\", \" 8\" \n", "2:7=a 3: 8=b", values},
		{"a value that is the name of the key column", "key,v\n1,key\nKey,2\n", "2:1=key 3:Key=2", values},
		{"speech and JSON in TSV", "key\tv\n1\t\"Go,\" he said\n2\t{\"a\":1,\"b\":2}\n",
			`2:1="Go," he said 3:2={"a":1,"b":2}`, values},
		{"an address of two lines", "key,v\n1,\"Quay 1\nOslo, Norway\"\n", "2:1=Quay 1\nOslo, Norway", values},
		{"only the apostrophes of a dump", "key,v\n'+1,'tis\n'-5,''=a\n", "2:+1='tis 3:'-5='=a", values},
		{"a row in three pieces", "key,v,w\n1,a\n\nb\nc,d\n2,e,f\n", "6:2=e !2", values},
		{"a truncated row", "key,v,w\n1,a,b\n2,c", "2:1=a !3", values},
		{"short rows on request", "key,v,w\n1,a\n2,b", "2:1=a 3:2=b",
			Options{Format: CSV, ValueColumn: "v", AllowShortRows: true}},
		{"suspicious rows on request", "key\tv\nkey\tw\n1\t\"a\n2\tb\"\n", "2:key=w 3:1=a\n2\tb",
			Options{Format: TSV, ValueColumn: "v", TrustRows: true}},

		{"jsonl in base64", `{"key":"a","value":"eA==","base64":true}{"key":"b","value":"eA==","base64":false}` +
			`{"key":"c","ttl":-1,"value":"eA==\n","size":1}{"key":"d","ttl":-1,"value":"é\n","size":2}`,
			"1:a=x 1:b=eA== 1:c=x 1:d=é\n", Options{}},
		{"jsonl that seems to be encoded", `{"key":"a","value":"eA==","flags":0}{"key":"YQ==","value":"eA==",` +
			`"mod_revision":2}{"key":"c","value":"78","encoding":"hex"}{"key":"d","value":"x","encoding":"UTF-8"}`,
			"1:d=x !1 !1 !1", Options{}},
		{"jsonl whose other fields are data", `{"key":"a","value":1,"ttl":"long","db":"x","type":"z","flags":0}`,
			"1:a=1", Options{ValueColumn: "value"}},
		{"jsonl numbers and objects keep their text", `{"key":"a","value":1.50}` + "\n" + `{"key":"b","value":{"x": 1}}`, `1:a=1.50 2:b={"x": 1}`, Options{Format: JSONL}},
		{"jsonl escapes", `{"key":"\u0061\n\ud83d\ude00","value":""}`, "1:a\n😀=", Options{Format: JSONL}},
		{"jsonl bad lines", "{}\nnonsense\n" + `{"key":"a"}` + "\n" + `{"key":"a","value":null}` + "\n" + `{"key":"a","value":"ok"}`, "5:a=ok !1 !2 !3 !4", Options{Format: JSONL}},
		// A hash must be a JSON object. An unknown type is not dropped.
		{"jsonl rejects a mismatched value type", `{"key":"a","value":"x","value_type":"hash"}` +
			"\n" + `{"key":"b","value":"y","type":"z"}`, "!1 !2", Options{Format: JSONL}},
		// The invalid lines hold a raw 0xFF byte, half of a surrogate pair, and a reversed pair. In
		// line 4, the backslash is itself escaped, so the key is ordinary text.
		{"jsonl rejects invalid Unicode",
			"{\"key\":\"\xFF\",\"value\":\"\"}\n" + `{"key":"\ud83d","value":""}` + "\n" +
				`{"key":"\ude00\ud83d","value":""}` + "\n" + `{"key":"\\ud83d","value":""}`,
			`4:\ud83d= !1 !2 !3`, Options{Format: JSONL}},
		{"jsonl fields chosen by name", `{"id":7,"name":"x"}`, "1:7=x", Options{Format: JSONL, KeyColumn: "id", ValueColumn: "name"}},
		{"jsonl whole line as the value", ` {"id":7,"name":"x"} `, `1:7={"id":7,"name":"x"}`, Options{Format: JSONL, KeyColumn: "id", ValueColumn: "."}},
		{"jsonl files that were concatenated", "\uFEFF" + `{"key":"a","value":1}` + "\n\uFEFF" + `[{"key":"b","value":2}]`, `1:a=1 2:b=2`, Options{Format: JSONL}},
		{"jsonl with an unknown expiry or database", `{"key":"a","value":1,"ttl_seconds":5}` + "\n" + `{"key":"a","value":1,"database":5}`, `!1 !2`, Options{Format: JSONL}},
		{"jsonl chosen field missing", `{"id":7}`, `!1`, Options{Format: JSONL, KeyColumn: "id", ValueColumn: "name"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			records, bad := readAll(t, []byte(c.text), c.o)
			if got := formatRecords(records, bad); got != c.want {
				t.Fatalf("records read:\n got %s\nwant %s\n errors %v", got, c.want, bad)
			}
		})
	}
}

func TestFormats_OverlongLineIsReportedAndSkipped(t *testing.T) {
	const limit = 100_000 // larger than the reader's buffer
	for _, c := range []struct {
		format Format
		long   string
		at     string // a record whose size is exactly the limit
		next   string
	}{
		{Lines, strings.Repeat("x", limit+1), strings.Repeat("y", limit), "key"},
		// The JSON syntax around the value takes 22 bytes.
		{JSONL, `{"key":"` + strings.Repeat("x", 3*limit), `{"key":"k","value":"` + strings.Repeat("y", limit-22) + `"}`, `{"key":"a","value":"b"}`},
	} {
		for _, lineBreak := range []string{"\n", "\r\n"} {
			text := strings.Join([]string{c.long, c.at, c.next}, lineBreak)
			records, bad := readAll(t, []byte(text), Options{Name: "f", Format: c.format, MaxRecordBytes: limit})
			if len(bad) != 1 || bad[0].Line != 1 || !errors.Is(bad[0], ErrTooLong) {
				t.Fatalf("%s: line errors = %v, want ErrTooLong for line 1", c.format, bad)
			}
			if len(records) != 2 || records[0].Line != 2 || records[1].Line != 3 {
				t.Fatalf("%s: read %d records, want the two on lines 2 and 3", c.format, len(records))
			}
		}
	}
}

func TestFormats_CorruptCompressionIsAnError(t *testing.T) {
	// 1F 8B is the gzip magic number.
	if _, err := NewInput(strings.NewReader("\x1F\x8Bnot really"), Options{Name: "f.gz"}); err == nil {
		t.Fatal("NewInput() with a corrupt gzip header succeeded, want an error")
	}
}

// None of these files can be read without guessing, even if invalid lines are skipped.
func TestFormats_AmbiguousFilesAreRejected(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"words.txt", "apple\n", "--format lines"},
		{"a.csv", "sku,v\n", `no header has the column "key"`},
		{"a.csv", "key,v,v\n", `two columns named "v"`},
		{"a.csv", "key,v\na,caf\xE9\n", "line 2 is not valid Unicode"},
		{"a.csv", "\xFF\xFEk\x00e\x00y\x00\n\x00a", "line 2 is not valid Unicode"},
		{"a.csv", "key,v\na,\"open\nb,2\n", "line 2: the quote"},
		{"a.csv", "key,v\n1,\"a\n2,b\n3,27\"\n", "lines 2 to 4: stray quotes"},
		{"a.tsv", "key\tv\tw\n1\t\"a\t27\"\n", "lines 2 to 2: stray quotes"},
		{"a.csv", "sku;tags\n1;lock,key,door\n", "line 1 looks like the header"},
		{"a.csv", ",sku,name\n0,1,Key\n", "line 1 looks like the header"},
		{"a.csv", "Sorted by,key\nDate,today\nKey,Price\n1,2\n", "line 3 looks like another header than line 1"},
		{"a.csv", "key,name\n1,Mug\nkey,price\n1,3\n", "line 3 looks like another header"},
		{"a.jsonl", "\xFF\xFE\r\x00\n\x00{\x00\"\x00\x00\xD8\"\x00", "line 2 is not valid Unicode"},
		{"a.json", `[{"key":"a","value":1}`, "ends too early"},
		{"a.json", "{\n\"key\": oops,\n\"value\":\n" + `{"key":"a","value":1}}`, "line 1: not a JSON object"},
	} {
		in, err := NewInput(strings.NewReader(c.text), Options{Name: c.name})
		if err == nil {
			err = Load(t.Context(), in, LoadOptions{Store: newFakeStore().store, SkipBad: true}, &Progress{})
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("loading %q returned %v, want an error with %q", c.text, err, c.want)
		}
	}
}

func TestInput_RejectsUndecodableTextInEveryFormat(t *testing.T) {
	const lines = 20_000 // enough to divide a CR LF between two buffers
	for _, f := range []Format{JSONL, CSV, Lines, RESP} {
		text := "key,vw\r\n" + strings.Repeat("a,b\r\n", lines) + "\x81\r\n"
		in, err := NewInput(strings.NewReader(text), Options{Format: f, Encoding: charmap.Windows1252})
		if err == nil {
			_, err = io.ReadAll(in.Text())
		}
		if want := notText(lines + 2).Error(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("reading %s returned %v, want %q", f, err, want)
		}
	}
}

func TestOutputFormat_MatchesTheName(t *testing.T) {
	for name, want := range map[string]Format{
		"a.json": JSON, "a.NDJSON.gz": JSONL, "a.rdb.zst": RDB, "dir.csv/a.tsv": TSV, "a.bak": JSONL, "-": JSONL,
	} {
		if got, err := OutputFormat(Auto, name); got != want || err != nil {
			t.Errorf("OutputFormat(%q) = %s, %v, want %s", name, got, err, want)
		}
	}
}
