package rdb

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// "123456789" is the standard check input for CRC algorithms.
func TestChecksum_MatchesRedis(t *testing.T) {
	if got := checksum(0, []byte("123456789")); got != 0xe9c6d914c4b8d9ca {
		t.Errorf("checksum(123456789) = %#x, want 0xe9c6d914c4b8d9ca", got)
	}
}

// formatValue describes a value in the notation of testdata/dumps.tsv, such as "hash f=v|n=4".
func formatValue(v *Value) string {
	switch v.Type {
	case List:
		return "list " + strings.Join(formatElements(v), "|")
	case Set:
		return "set " + joinSorted(formatElements(v))
	case Hash:
		return "hash " + joinSorted(formatElements(v))
	case Sorted:
		return "sorted " + strings.Join(formatElements(v), "|")
	}
	if v.Stream != nil {
		return "stream " + formatStream(v.Stream)
	}
	return "string " + string(v.Text)
}

func joinSorted(elements []string) string {
	slices.Sort(elements)
	return strings.Join(elements, "|")
}

func formatElements(v *Value) (all []string) {
	for _, e := range v.Elements {
		var text string
		switch v.Type {
		case List:
			text = string(e.Value)
		case Set:
			text = string(e.Key)
		case Sorted:
			text = fmt.Sprintf("%s=%g", e.Key, e.Score)
		case Hash:
			text = fmt.Sprintf("%s=%s", e.Key, e.Value)
		}
		if e.ExpireAt != 0 {
			text += fmt.Sprintf("@%d", e.ExpireAt)
		}
		all = append(all, text)
	}
	return all
}

func formatStream(s *Stream) string {
	id := func(id StreamID) string { return fmt.Sprintf("%d-%d", id.Ms, id.Seq) }
	var entries []string
	for _, e := range s.Entries {
		var fields []string
		for pair := range slices.Chunk(e.Fields, 2) {
			fields = append(fields, fmt.Sprintf("%s=%s", pair[0], pair[1]))
		}
		entries = append(entries, id(e.ID)+":"+strings.Join(fields, ","))
	}
	text := strings.Join(entries, "|")
	text += fmt.Sprintf(" last %s deleted %s added %d", id(s.Last), id(s.MaxDeleted), s.Added)
	for _, g := range s.Groups {
		text += fmt.Sprintf("; group %s last %s read %d", g.Name, id(g.Last), g.Read)
		for _, p := range g.Pending {
			text += fmt.Sprintf(" %s:%s", g.Consumers[p.Consumer].Name, id(p.ID))
		}
	}
	return text
}

// sealedVersion is the RDB version of the payloads that these tests construct.
const sealedVersion = 10

// mustRestore decodes a DUMP payload and checks that it formats as want.
func mustRestore(t *testing.T, payload []byte, want string) *Value {
	t.Helper()
	v, err := Restore(payload)
	if err != nil {
		t.Fatalf("Restore(%x) failed: %v", payload, err)
	}
	if got := formatValue(v); got != want {
		t.Fatalf("Restore(%x) = %s, want %s", payload, got, want)
	}
	return v
}

// checkSkip checks that the decoder finds the end of a value without decoding it. raw starts with
// the type code.
func checkSkip(t *testing.T, raw []byte) {
	t.Helper()
	shape := shapeOf(raw[0])
	d := decoder{b: raw[1:]}
	d.skip(shape)
	if d.err != nil || len(d.b) > 0 {
		t.Errorf("skip(%q) left %d bytes with error %v, want 0 bytes and no error", shape, len(d.b), d.err)
	}
}

// recordedDump is a DUMP reply that was recorded from a real server.
type recordedDump struct {
	server, value string
	payload       []byte
}

func readRecordedDumps(t *testing.T) (dumps []recordedDump) {
	file, err := os.ReadFile("testdata/dumps.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(file)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		columns := strings.Split(strings.TrimSpace(line), "\t")
		if len(columns) != 3 {
			t.Fatalf("the line %q has %d columns, want 3", line, len(columns))
		}
		payload, err := hex.DecodeString(columns[2])
		if err != nil {
			t.Fatal(err)
		}
		dumps = append(dumps, recordedDump{server: columns[0], value: columns[1], payload: payload})
	}
	return dumps
}

// Each DUMP payload in testdata/dumps.tsv must decode to the recorded value, survive a round trip
// through Dump, and be skippable without decoding.
func TestDump_ReadsValuesOfRealServers(t *testing.T) {
	for _, dump := range readRecordedDumps(t) {
		t.Run(fmt.Sprintf("%s/%.20s", dump.server, dump.value), func(t *testing.T) {
			v := mustRestore(t, dump.payload, dump.value)
			mustRestore(t, Dump(v), dump.value)

			raw := dump.payload[:len(dump.payload)-trailerBytes]
			checkSkip(t, raw)

			// A truncated value must be rejected even if its checksum is correct.
			for size := 1; size < len(raw); size++ {
				if v, err := Restore(Seal(bytes.Clone(raw[:size]), sealedVersion)); err == nil {
					t.Errorf("%d of %d bytes were restored as %s, want an error", size, len(raw), formatValue(v))
				}
			}
		})
	}
}

// Each case changes one redundant part of a valid value. Decoding must fail, except in the lenient
// mode in which old log entries are replayed.
func TestRestore_ChecksRedundantData(t *testing.T) {
	const (
		listpack = "140d0d0000000200816102816202ff"                // the set {a, b}
		ziplist  = "0a11110000000d0000000200000161030162ff"        // the list [a, b]
		stream   = "130110" + "00000000000000010000000000000000" + // one block, which starts at 1-0
			"28280000000f00" + "0201000101018166020001" + // 2 live entries, 0 deleted, the name f
			"0201000100018161020401" + "0201010100018162020401ff" + // 1-0 {f: a} and 2-0 {f: b}
			"02" + "0200" + "0100" + "0000" + "02" + // length, last, first, deleted, added
			"02" + "0167000000" + "0000" + "0168000000" + "0000" // the groups g and h
	)
	for _, c := range []struct{ name, valid, from, to string }{
		{"trailing length", listpack, "816102", "816103"},
		{"listpack count", listpack, "000200", "000300"},
		{"duplicate member", listpack, "8162", "8161"},
		{"ziplist size", ziplist, "1111", "1112"},
		{"ziplist tail", ziplist, "0d", "0a"},
		{"ziplist count", ziplist, "000200", "000100"},
		{"previous length", ziplist, "030162", "020162"},
		{"intset order", "0b0c020000000200000001000200", "01000200", "03000200"},
		{"zipmap count", "0907010166010076ff", "0701", "0702"},
		{"node kind", "120102" + listpack[2:], "120102", "120103"},
		{"live entries", stream, "0f0002010001", "0f0001010101"},
		{"entry's elements", stream, "8161020401", "8161020501"},
		{"entry order", stream, "020101010001", "020100010001"},
		{"last ID", stream, "ff020200", "ff020100"},
		{"first ID", stream, "ff02020001", "ff02020002"},
		{"entries added", stream, "000002020167", "000001020167"},
		{"duplicate group", stream, "0168", "0167"},
	} {
		restore := func(text string, lenient bool) error {
			raw, _ := hex.DecodeString(text)
			_, err := (&Restorer{Lenient: lenient}).Restore(Seal(raw, sealedVersion))
			return err
		}
		changed := strings.Replace(c.valid, c.from, c.to, 1)
		if err := errors.Join(restore(c.valid, false), restore(changed, true)); err != nil {
			t.Errorf("%s: got %v, want the valid value to decode, and the other one if lenient", c.name, err)
		}
		if err := restore(changed, false); !errors.Is(err, ErrBadValue) {
			t.Errorf("%s: got %v, want ErrBadValue", c.name, err)
		}
	}
}

func TestRestore_ReadsBothFormsOfTrailingLengths(t *testing.T) {
	for length, want := range map[int]map[Form]string{
		16377:   {ShortForm: "\x7f\xfe", LongForm: "\x7f\xfe"},
		16378:   {ShortForm: "\x7f\xff", LongForm: "\x00\xff\xff"},
		16379:   {ShortForm: "\x01\x80\x80", LongForm: "\x01\x80\x80"},
		2097146: {ShortForm: "\x7f\xff\xff", LongForm: "\x00\xff\xff\xff"},
	} {
		fields := bytes.Fields([]byte("f " + strings.Repeat("x", length) + " status ok"))
		v := &Value{Type: StreamType, Stream: &Stream{Added: 1, Entries: []StreamEntry{{Fields: fields}}}}
		for form, back := range want {
			payload := WithForm(Dump(v), form)
			got, err := Restore(payload)
			if err != nil || !got.Equal(v) || !bytes.Contains(payload, []byte("x"+back+"\x82ok")) {
				t.Errorf("length %d in form %d: want the same value, with the trailing length %x (error: %v)",
					length, form, back, err)
			}
		}
	}
}

// fileEntry describes one key in an RDB file.
type fileEntry struct {
	database int
	key      string
	expireAt int64
	value    *Value
}

func writeEntries(t *testing.T, w *Writer, entries ...fileEntry) {
	t.Helper()
	for _, e := range entries {
		if err := w.Add(e.database, []byte(e.key), e.expireAt, Dump(e.value)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

func openFile(t *testing.T, file []byte) *Reader {
	t.Helper()
	r, err := NewReader(bytes.NewReader(file), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func checkNextEntry(t *testing.T, r *Reader, want fileEntry) {
	t.Helper()
	if !r.Next() {
		t.Fatalf("Next() = false before key %s, with error %v; want true", want.key, r.Err())
	}
	if r.Entry().Database != want.database || string(r.Entry().Key) != want.key || r.Entry().ExpireAt != want.expireAt {
		t.Errorf("got database %d, key %s and expiry %d, want %+v", r.Entry().Database, r.Entry().Key, r.Entry().ExpireAt, want)
	}
	v, err := r.Value()
	if err != nil {
		t.Fatalf("decoding the value of %s: %v", want.key, err)
	}
	if got := formatValue(v); got != formatValue(want.value) {
		t.Errorf("the value of %s is %s, want %s", want.key, got, formatValue(want.value))
	}
}

// readToEnd reads a whole file and returns the first error.
func readToEnd(file []byte) error {
	r, err := NewReader(bytes.NewReader(file), Options{})
	if err != nil {
		return err
	}
	for r.Next() {
	}
	return r.Err()
}

// A Reader must return the keys that a Writer wrote, and must reject every truncation of the file
// as well as a flipped bit.
func TestFile_RoundTrip(t *testing.T) {
	// Field f expires in the year 2096, and field g never does.
	fields := []Element{{Key: []byte("f"), Value: []byte("v"), ExpireAt: 4e12}, {Key: []byte("g")}}
	hash := fileEntry{database: 1, key: "hash", expireAt: 5000, value: &Value{Type: Hash, Elements: fields}}
	entries := []fileEntry{{key: "string", value: &Value{Text: []byte("v")}}, hash}
	var written bytes.Buffer
	writeEntries(t, NewWriter(&written), entries...)
	file := written.Bytes()

	t.Run("for Redis", func(t *testing.T) {
		r := openFile(t, file)
		for _, e := range entries {
			checkNextEntry(t, r, e)
			// Adding a trailer to Raw must yield a valid DUMP payload.
			mustRestore(t, Seal(bytes.Clone(r.Entry().Raw), timesVersion), formatValue(e.value))
		}
		if more := r.Next(); more || r.Err() != nil {
			t.Errorf("after the last key, Next() = %v with error %v, want false and no error", more, r.Err())
		}
	})

	// Valkey has its own encoding for hashes with expiring fields.
	t.Run("for Valkey", func(t *testing.T) {
		var written bytes.Buffer
		writeEntries(t, NewValkeyWriter(&written), hash)
		r := openFile(t, written.Bytes())
		checkNextEntry(t, r, hash)
		if !r.Header().Valkey || r.Entry().Raw[0] != codeHashValkey {
			t.Errorf("got Valkey = %v and type code %d, want true and %d", r.Header().Valkey, r.Entry().Raw[0], codeHashValkey)
		}
	})

	t.Run("truncated", func(t *testing.T) {
		for size := range len(file) {
			if readToEnd(file[:size]) == nil {
				t.Errorf("reading the first %d of %d bytes succeeded, want an error", size, len(file))
			}
		}
	})

	t.Run("damaged", func(t *testing.T) {
		const endBytes = 9 // the end marker and the checksum
		corrupt := bytes.Clone(file)
		corrupt[len(file)-endBytes-3] ^= 1 // in the last field of the hash
		if readToEnd(corrupt) == nil {
			t.Error("reading a file with a flipped bit succeeded, want an error")
		}
	})
}

// FuzzRestore checks that every value that Restore accepts survives a round trip through Dump, and
// can be skipped without decoding.
func FuzzRestore(f *testing.F) {
	seed := Dump(&Value{Type: Set, Elements: []Element{{Key: []byte("a")}}})
	f.Add(seed[:len(seed)-trailerBytes])
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) == 0 {
			return
		}
		v, err := Restore(Seal(bytes.Clone(raw), sealedVersion))
		if err != nil {
			return
		}
		mustRestore(t, Dump(v), formatValue(v))
		checkSkip(t, raw)
	})
}
