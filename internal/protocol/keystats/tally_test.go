package keystats

import (
	"fmt"
	"strings"
	"testing"
)

// add counts a key of the given name and size in t, with ":" as the separator.
//
// A Tally sums memory usage by key prefix, using one fixed-size table for each depth. The key
// "user:7:name" counts toward "user:" at depth 0 and "user:7:" at depth 1. When a table overflows,
// light prefixes are displaced, and its counts become lower bounds (Prefix.AtLeast). A Tally also
// lists the MaxBiggest (100) biggest keys. Append encodes a Tally, and Merge adds an encoded one.
func add(t *Tally, name string, bytes int64) {
	t.AddKey(&Request{Separators: ":"}, Key{Name: []byte(name), NameBytes: len(name), Bytes: bytes})
}

// The 100,000 distinct prefixes "user:N:" overflow the table for their depth. "user:heavy:", with
// 2,000 keys, must survive with a nearly exact count, and "user:", which is one level up, must be
// exact. The keys are tallied in five pages and merged, as in a real scan.
func TestTally_FindsHeavyPrefixesAmongManyLightOnes(t *testing.T) {
	total, page := NewTally(), NewTally()
	for i := range 100_000 {
		add(page, fmt.Sprintf("user:%d:name", i), 100)
		if i%50 == 0 {
			add(page, fmt.Sprint("user:heavy:", i), 100)
		}
		if i%20_000 == 19_999 {
			if err := total.Merge(page.Append(nil)); err != nil {
				t.Fatal(err)
			}
			page.Reset()
		}
	}
	found := map[string]Prefix{}
	for depth := range MaxDepth {
		total.EachPrefix(depth, func(p Prefix) { found[string(p.Name)] = p })
	}
	if p := found["user:"]; p.Keys != 102_000 || p.AtLeast || p.Usage != total.Total() {
		t.Errorf(`prefix "user:" = %+v, want an exact count of all 102,000 keys`, p)
	}
	// Keys that were counted before the prefix was displaced from a table are lost, so the count
	// may be slightly low, but never high.
	if p := found["user:heavy:"]; p.Keys < 1900 || p.Keys > 2000 || !p.AtLeast {
		t.Errorf(`prefix "user:heavy:" = %+v, want a lower bound close to 2,000 keys`, p)
	}
}

// This is the worst case for the encoded size: each key has a very long name and a distinct prefix
// of nearly the maximum length at every depth. Sizes increase with i, so the 100 biggest keys are
// 9900 through 9999.
func TestTally_StaysSmallWithLongNames(t *testing.T) {
	tally := NewTally()
	for i := range int64(10_000) {
		// The 76 digits and four separators form prefixes of 77 to 80 bytes (maxPrefixBytes).
		add(tally, fmt.Sprintf("%076d::::%s", i, strings.Repeat("x", 2000)), 1<<30+i)
	}
	if size := len(tally.Append(nil)); size > 900<<10 {
		t.Errorf("encoded size = %d bytes, want at most 900 KiB", size)
	}
	if k := tally.Biggest[MaxBiggest-1]; k.Bytes != 1<<30+9900 || len(k.Name) != maxNameBytes {
		t.Errorf("last entry in Biggest = %+v, want key 9900 with a truncated name", k)
	}
}

func BenchmarkTally_AddKey(b *testing.B) {
	b.ReportAllocs()
	tally := NewTally()
	r := &Request{Separators: ":"}
	name := []byte("user:....:name")
	for i := 0; b.Loop(); i++ {
		// Change one of the four placeholder bytes, so that the prefix varies without an
		// allocation.
		name[5+i%4] = byte(i >> (i % 4 * 4))
		tally.AddKey(r, Key{Name: name, Bytes: 100})
	}
}

// FuzzDecode checks that the decoders never panic, and that any tally that they accept can be
// encoded and merged again.
func FuzzDecode(f *testing.F) {
	tally := NewTally()
	add(tally, "a:b:c", 7)
	f.Add(tally.Append(Page{}.Append(nil)))
	f.Add(new(Request).Encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		_ = new(Request).Decode(body)
		tally.Reset()
		if _, rest, err := DecodePage(body); err == nil && tally.Merge(rest) == nil {
			if err := tally.Merge(tally.Append(nil)); err != nil {
				t.Errorf("Merge of a re-encoded tally failed: %v", err)
			}
		}
	})
}
