package loader

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// readAll parses text and returns its records and the errors for its invalid lines.
func readAll(t rapid.TB, text []byte, o Options) (records []Record, bad []*LineError) {
	t.Helper()
	in, err := NewInput(bytes.NewReader(text), o)
	if err != nil {
		t.Fatalf("NewInput: %v", err)
	}
	for {
		var r Record
		err := in.Read(&r)
		var lineErr *LineError
		switch {
		case err == io.EOF:
			if err := in.Close(); err != nil {
				t.Fatalf("Close: %v", err)
			}
			return records, bad
		case errors.As(err, &lineErr):
			bad = append(bad, lineErr)
		case err != nil:
			t.Fatalf("Read: %v", err)
		default:
			r.Key = bytes.Clone(r.Key)
			r.Value = bytes.Clone(r.Value)
			records = append(records, r)
		}
	}
}

// anyBytes generates byte strings that tend to break parsers, with line breaks, quotes, separators,
// NUL bytes and invalid UTF-8.
func anyBytes() *rapid.Generator[[]byte] {
	return rapid.OneOf(
		rapid.SliceOfN(rapid.Byte(), 0, 40),
		rapid.SliceOfN(rapid.SampledFrom([]byte("\r\n\t\",\\xn0 \x00\xFF\xEF\xBB\xBF{}a")), 0, 40),
		rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) }),
	)
}

// The files of pzstd begin with a skippable frame instead of zstd's usual magic number.
func TestInput_DecompressesZstdAfterASkippableFrame(t *testing.T) {
	file := bytes.NewBufferString("\x50\x2A\x4D\x18" + "\x04\x00\x00\x00" + "skip")
	out, err := NewOutput(file, "dump.zst", JSONL, TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(out.Write(&Record{Key: []byte("k"), Value: []byte("v")}), out.Commit()); err != nil {
		t.Fatal(err)
	}
	got, bad := readAll(t, file.Bytes(), Options{Name: "dump", Format: JSONL})
	if len(bad) > 0 || len(got) != 1 || string(got[0].Key) != "k" {
		t.Errorf("read %+v with the errors %v, want only the key k", got, bad)
	}
}

// TestDump_RoundTripsExactly writes random records as JSONL, with and without compression, and
// checks that reading the file returns the same records.
func TestDump_RoundTripsExactly(t *testing.T) {
	const f = JSONL
	for _, extension := range []string{"", ".gz", ".zst"} {
		t.Run(string(f)+extension, func(t *testing.T) {
			property.Check(t, func(t *rapid.T) {
				want := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Record {
					return Record{
						Key:      anyBytes().Draw(t, "key"),
						Value:    anyBytes().Draw(t, "value"),
						ExpireAt: rapid.SampledFrom([]int64{0, 1, 1 << 45, 1<<63 - 1}).Draw(t, "expiry"),
						Version:  rapid.Uint64().Draw(t, "version"),
					}
				}), 0, 20).Draw(t, "records")
				var file bytes.Buffer
				out, err := NewOutput(&file, "dump"+extension, f, TableOptions{})
				if err != nil {
					t.Fatal(err)
				}
				for i := range want {
					if err := out.Write(&want[i]); err != nil {
						t.Fatal(err)
					}
				}
				if err := out.Commit(); err != nil {
					t.Fatal(err)
				}
				got, bad := readAll(t, file.Bytes(), Options{Name: "dump", Format: f})
				if len(bad) > 0 {
					t.Fatalf("reading the dump reported %v, want no invalid lines\n%q", bad[0], file.Bytes())
				}
				if len(got) != len(want) {
					t.Fatalf("read %d records, wrote %d\n%q", len(got), len(want), file.Bytes())
				}
				for i := range want {
					if !bytes.Equal(got[i].Key, want[i].Key) || !bytes.Equal(got[i].Value, want[i].Value) ||
						got[i].ExpireAt != want[i].ExpireAt || got[i].Version != want[i].Version {
						t.Fatalf("record %d: read %+v, wrote %+v", i, got[i], want[i])
					}
				}
			})
		})
	}
}

// hashesOf returns the fields of each record, by key.
func hashesOf(t *rapid.T, records []Record) map[string]map[string]string {
	hashes := map[string]map[string]string{}
	for _, r := range records {
		v, err := rdb.Restore(r.Value)
		if err != nil {
			t.Fatalf("the value of %q is not a hash: %v", r.Key, err)
		}
		hashes[string(r.Key)] = map[string]string{}
		for _, e := range v.Elements {
			hashes[string(r.Key)][string(e.Key)] = string(e.Value)
		}
	}
	return hashes
}

// Cells that resemble formulas, headers, rows or stray quotes must survive a table without any option.
func TestDump_TablesRoundTripExactly(t *testing.T) {
	pieces := rapid.SampledFrom([]string{
		"key", "Key", "a", "b", "-1", " ", "'", "=", "+", `"`, ",", ";", "\t", "\n", "\r", "\uFEFF", "\n1\tx", "\n1,x\n2,y",
	})
	cell := rapid.Map(rapid.SliceOfN(pieces, 1, 3), func(s []string) string { return strings.Join(s, "") })
	fields := rapid.MapOfN(rapid.SampledFrom([]string{"a", "b", "Key", "@c", "\uFEFFd"}), cell, 1, 2)
	property.Check(t, func(t *rapid.T) {
		want := rapid.MapOfN(cell.Filter(isFilled), fields, 1, 4).Draw(t, "hashes")
		for _, f := range []Format{CSV, TSV} {
			var file bytes.Buffer
			out, err := NewOutput(&file, "-", f, TableOptions{MarkUnicode: true, OnLoss: func(err error) error { return err }})
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range slices.Sorted(maps.Keys(want)) {
				v := &rdb.Value{Type: rdb.Hash}
				for _, name := range slices.Sorted(maps.Keys(want[key])) {
					v.Elements = append(v.Elements, rdb.Element{Key: []byte(name), Value: []byte(want[key][name])})
				}
				err = errors.Join(err, out.Write(&Record{Key: []byte(key), Value: rdb.Dump(v), Typed: true}))
			}
			if err := errors.Join(err, out.Commit()); err != nil {
				t.Fatal(err)
			}
			t.Logf("the file is %q", file.Bytes())
			records, bad := readAll(t, file.Bytes(), Options{Format: f})
			if got := hashesOf(t, records); len(bad) > 0 || !reflect.DeepEqual(got, want) {
				t.Fatalf("read %q with the errors %v, want %q", got, bad, want)
			}
		}
	})
}

// A table that is written without quotes loads completely. After one of the usual accidents, it
// either still does, or an error names the damaged line before any wrong record is returned.
func TestTables_LoadWholeOrNameTheLine(t *testing.T) {
	words := rapid.SampledFrom([]string{"Mug", "3.00", "id", `27" wide`})
	property.Check(t, func(t *rapid.T) {
		separator := rapid.SampledFrom([]string{",", ";", "\t"}).Draw(t, "separator")
		padding := rapid.SampledFrom([]string{"", "  "}).Draw(t, "padding")
		rows := [][]string{{"id", "name", "price"}}
		for i := range rapid.IntRange(4, 8).Draw(t, "rows") {
			rows = append(rows, []string{fmt.Sprint(i), words.Draw(t, "name"), words.Draw(t, "price")})
		}
		at := rapid.IntRange(1, len(rows)-3).Draw(t, "damaged row")
		accident := rapid.SampledFrom([]string{"none", "speech", "quotes", "break", "header", "title", "cut"}).Draw(t, "accident")
		switch accident {
		case "speech":
			rows[at][1] = `"Go" he said`
		case "quotes":
			rows[at][1] = `"Best deal`
			rows[at+1][1] = "Cup"
			rows[at+1][2] = "4.50"
			rows[at+2][1] = `27"`
		case "break":
			rows[at][1] = "Ring\nthen wait"
		}
		want := map[string]map[string]string{}
		lines := []string{strings.Join(rows[0], separator)}
		for i, cells := range rows[1:] {
			want[cells[0]] = map[string]string{"id": cells[0], "name": cells[1], "price": cells[2]}
			cells[0] = padding + cells[0] + padding
			if accident == "header" && i+1 == at {
				lines = append(lines, strings.Join([]string{"id", "price", "name"}, separator))
			}
			if accident == "header" && i+1 >= at {
				slices.Reverse(cells[1:])
			}
			lines = append(lines, strings.Join(cells, separator))
		}
		text := strings.Join(lines, "\n") + "\n"
		switch accident {
		case "title":
			text = "Sorted by" + separator + "id\n" + text
			at = 1
		case "cut":
			text = text[:strings.LastIndex(text, separator)]
			at = len(rows) - 1
		}
		in, err := NewInput(strings.NewReader(text), Options{Name: "f", KeyColumn: "id"})
		var records []Record
		for err == nil {
			var r Record
			if err = in.Read(&r); err == nil {
				records = append(records, r)
			}
		}
		got := hashesOf(t, records)
		for key, fields := range got {
			if !maps.Equal(fields, want[key]) {
				t.Fatalf("in %q, the key %q has %q, want %q", text, key, fields, want[key])
			}
		}
		isOrdinary := accident == "none" || (accident == "speech" && separator == "\t")
		namesLine := regexp.MustCompile(fmt.Sprintf(`^(f:|lines? )%d\b`, at+1)).MatchString(err.Error())
		if isWhole := err == io.EOF && len(got) == len(want); !isWhole && (isOrdinary || !namesLine) {
			t.Fatalf("reading %q returned %d of %d rows and %q; the damage is in line %d", text, len(got), len(want), err, at+1)
		}
	})
}

// For any input, the text readers must not panic or return a record much larger than
// MaxRecordBytes.
func FuzzReadersNeverPanicAndKeepTheirBounds(f *testing.F) {
	for _, seed := range []string{"key,value\r\n\"a\"\"b\",c\n", "a\tb\\x00\n", `{"key":"\ud83d\ude00","value":1}`, "\xEF\xBB\xBFword\n", "\"open\n1,2\n"} {
		// kind is an index into formats, so each seed is read in every format.
		for kind := range 3 {
			f.Add([]byte(seed), uint8(kind))
		}
	}
	formats := []Format{JSONL, Lines, CSV}
	f.Fuzz(func(t *testing.T, text []byte, kind uint8) {
		const limit = 64
		in, err := NewInput(bytes.NewReader(text), Options{Name: "f", Format: formats[int(kind)%len(formats)], ValueColumn: "value", MaxRecordBytes: limit})
		if err != nil {
			return // looks compressed but is not, or has no header
		}
		for range len(text) + 1<<16 { // compressed input may hold more records than bytes
			var r Record
			err := in.Read(&r)
			var bad *LineError
			if err != nil && !errors.As(err, &bad) && err != errEmptyRecord {
				return
			}
			if len(r.Key) > limit+2 || len(r.Value) > limit+2 || r.Line < 0 {
				t.Fatalf("read a key of %d bytes and a value of %d bytes, want both within the limit",
					len(r.Key), len(r.Value))
			}
		}
	})
}
