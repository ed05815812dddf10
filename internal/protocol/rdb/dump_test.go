package rdb

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestChecksum_IsThatOfRedis(t *testing.T) {
	if got := checksum(0, []byte("123456789")); got != 0xe9c6d914c4b8d9ca {
		t.Errorf("checksum(123456789) = %#x, want 0xe9c6d914c4b8d9ca", got)
	}
}

// text describes a value in one line.
func text(v *Value) string {
	names := [...]string{"string", "list", "set", "sorted", "hash", "stream"}
	var parts []string
	for _, e := range v.Elements {
		s := string(e.Key)
		switch v.Type {
		case List:
			s = string(e.Value)
		case Sorted:
			s += "=" + strconv.FormatFloat(e.Score, 'g', -1, 64)
		case Hash:
			s += "=" + string(e.Value)
		}
		if e.ExpireAt != 0 {
			s += fmt.Sprintf("@%d", e.ExpireAt)
		}
		parts = append(parts, s)
	}
	if v.Type == Set || v.Type == Hash || (v.Type == Sorted && len(v.Elements) == 2) { // no order
		slices.Sort(parts)
	}
	s := names[v.Type] + " " + string(v.Text) + strings.Join(parts, "|")
	if v.Stream == nil {
		return s
	}
	id := func(id StreamID) string { return fmt.Sprintf("%d-%d", id.Ms, id.Seq) }
	for i, e := range v.Stream.Entries {
		if i > 0 {
			s += "|"
		}
		s += id(e.ID) + ":"
		for i := 0; i < len(e.Fields); i += 2 {
			if i > 0 {
				s += ","
			}
			s += fmt.Sprintf("%s=%s", e.Fields[i], e.Fields[i+1])
		}
	}
	s += fmt.Sprintf(" last %s deleted %s added %d", id(v.Stream.Last), id(v.Stream.MaxDeleted), v.Stream.Added)
	for _, g := range v.Stream.Groups {
		s += fmt.Sprintf("; group %s last %s read %d", g.Name, id(g.Last), g.Read)
		for _, p := range g.Pending {
			s += fmt.Sprintf(" %s:%s", g.Consumers[p.Consumer].Name, id(p.ID))
		}
	}
	return s
}

func TestDump_ReadsValuesOfRealServers(t *testing.T) {
	file, err := os.ReadFile("testdata/dumps.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(file)) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		if len(fields) != 3 {
			continue
		}
		payload, err := hex.DecodeString(fields[2])
		if err != nil {
			t.Fatal(err)
		}
		v, err := Restore(payload)
		if err != nil {
			t.Errorf("Restore of %s %s failed: %v", fields[0], fields[1], err)
			continue
		}
		if got := text(v); got != fields[1] {
			t.Errorf("%s: %s, want %s", fields[0], got, fields[1])
		}
		if d := (&decoder{b: payload[1 : len(payload)-trailerBytes]}); !ends(d, payload[0]) {
			t.Errorf("%s: the shape %q leaves %d bytes, %v", fields[1], shapeOf(payload[0]), len(d.b), d.err)
		}
		again, err := Restore(Dump(v))
		if err != nil || text(again) != fields[1] {
			t.Errorf("%s, %s: written and read again: %v", fields[0], fields[1], err)
		}
		for n := range payload { // cut anywhere, behind a correct checksum
			if v, err := Restore(Seal(bytes.Clone(payload[:max(n-trailerBytes, 1)]), 10)); err == nil && n > trailerBytes && n < len(payload) {
				t.Errorf("%s: cut at %d of %d bytes, it is %s", fields[1], n, len(payload), text(v))
			}
		}
	}
}

func TestFile_IsReadAsItWasWritten(t *testing.T) {
	var file bytes.Buffer
	w := NewWriter(&file)
	values := []*Value{
		{Text: []byte("v")},
		{Type: Hash, Elements: []Element{{Key: []byte("f"), Value: []byte("v"), ExpireAt: 4e12}, {Key: []byte("g")}}},
	}
	for i, v := range values {
		if err := w.Add(i, fmt.Append(nil, "key", i), int64(i)*5000, Dump(v)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	r, err := NewReader(bytes.NewReader(file.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range values {
		if !r.Next() || string(r.Key) != fmt.Sprint("key", i) || r.Database != i || r.ExpireAt != int64(i)*5000 {
			t.Errorf("key %d: %+v, %v", i, r, r.Err())
			continue
		}
		if got, err := r.Value(); err != nil || text(got) != text(v) {
			t.Errorf("key %d: %v, %v", i, got, err)
		}
		if again, err := Restore(Seal(bytes.Clone(r.Raw), timesVersion)); err != nil || text(again) != text(v) {
			t.Errorf("the raw value of key %d: %v", i, err)
		}
	}
	if r.Next() || r.Err() != nil {
		t.Errorf("at the end: %v", r.Err())
	}
	for n := range file.Len() {
		r, err := NewReader(bytes.NewReader(file.Bytes()[:n]))
		for err == nil && r.Next() {
		}
		if err == nil && r.Err() == nil {
			t.Errorf("cut at %d of %d bytes: no error", n, file.Len())
		}
	}
	var other bytes.Buffer
	w = NewValkeyWriter(&other)
	if err := errors.Join(w.Add(0, []byte("h"), 0, Dump(values[1])), w.Close()); err != nil {
		t.Fatal(err)
	}
	if r, err = NewReader(&other); err != nil || !r.Valkey || !r.Next() || r.Raw[0] != codeHashValkey {
		t.Errorf("for Valkey: %v, %+v", err, r)
	} else if got, err := r.Value(); err != nil || text(got) != text(values[1]) {
		t.Errorf("for Valkey: %v, %v", got, err)
	}
	damaged := bytes.Clone(file.Bytes())
	damaged[len(damaged)-12] ^= 1
	r, _ = NewReader(bytes.NewReader(damaged))
	for r.Next() {
	}
	if r.Err() == nil {
		t.Error("damage is not found")
	}
}

// ends reports whether the value of a type ends where its shape says.
func ends(d *decoder, code uint8) bool {
	d.skip(shapeOf(code))
	return d.err == nil && len(d.b) == 0
}

func FuzzRestore(f *testing.F) {
	f.Add(Dump(&Value{Type: Set, Elements: []Element{{Key: []byte("a")}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return
		}
		if v, err := Restore(Seal(bytes.Clone(b), 10)); err == nil {
			if again, err := Restore(Dump(v)); err != nil || text(again) != text(v) {
				t.Errorf("%s becomes %v, %v", text(v), again, err)
			}
			if !ends(&decoder{b: b[1:]}, b[0]) {
				t.Errorf("%s has another shape than %q", text(v), shapeOf(b[0]))
			}
		}
	})
}
