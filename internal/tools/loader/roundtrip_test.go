package loader

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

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

func TestDump_IsRenamedOnlyOnCommit(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "dump.jsonl")
	record := Record{Key: []byte("k"), Value: []byte("v")}

	// An aborted dump must leave nothing behind, not even its temporary file.
	aborted, err := Create(name, JSONL, TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(aborted.Write(&record), aborted.Abort()); err != nil {
		t.Fatal(err)
	}
	if files, _ := os.ReadDir(dir); len(files) != 0 {
		t.Fatalf("after Abort, the directory contains %v, want no files", files)
	}

	// A committed dump must appear under its final name only after Commit.
	committed, err := Create(name, JSONL, TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := committed.Write(&record); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("before Commit, Stat(final name) = %v, want os.ErrNotExist", err)
	}
	if err := committed.Commit(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(name)
	if err != nil || string(text) != `{"key":"k","value":"v"}`+"\n" {
		t.Fatalf("reading the dump returned %q, %v, want the one record", text, err)
	}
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
