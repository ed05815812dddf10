package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
)

// describe reads a file and returns a summary: each key (as "database/name") or its decoding error,
// then the skipped sections, and finally the file's error or warning.
func describe(in io.Reader) string {
	r, err := NewReader(in, Options{})
	if err != nil {
		return err.Error()
	}
	var parts []string
	for r.Next() {
		if _, err := r.Value(); err != nil {
			parts = append(parts, err.Error())
		} else {
			parts = append(parts, fmt.Sprintf("%d/%s", r.Entry().Database, r.Entry().Key))
		}
	}
	if parts = append(parts, r.Metadata().LeftOut...); r.Err() != nil {
		parts = append(parts, r.Err().Error())
	} else if r.Warning() != "" {
		parts = append(parts, r.Warning())
	}
	return strings.Join(parts, "; ")
}

const (
	lastKey   = "\x00\x01z\x01v" + "\xff\x00\x00\x00\x00\x00\x00\x00\x00" // key z, then EOF with no checksum
	vectorset = "\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00"                    // type ID of the vectorset module
	// allItems is module data with one item of each kind, followed by the end marker.
	allItems = "\x01\x07" + "\x02\x07" + "\x03abcd" + "\x04abcdefgh" + "\x05\x02ab" + "\x00"
)

const accepted = " of the format, which is newer than VegaDB supports; it was accepted"

// withChecksum completes a file by appending key "z", the end marker and a valid checksum.
func withChecksum(start string) string {
	file := []byte(start + "\x00\x01z\x01v\xff")
	return string(le.AppendUint64(file, checksum(0, file)))
}

// dialects lists Redis snapshot (RDB) files whose interpretation depends on the server and format
// version in their signature. Each record starts with a byte that gives its type, and a string is
// preceded by its length. For example, "\x00\x01z\x01v" is a string value (type 0) with the key "z"
// and the value "v", and "\xff" ends the file.
//
// A case named "243 of Redis" tests record type 243 (\xf3) in a file with a Redis signature. want
// is a prefix of the result of describe, in which "0/z" shows that the Reader got as far as the
// final key.
var dialects = []struct{ name, file, want string }{
	// A file is a 9-byte signature followed by records, so the first record is "at byte 9". Here,
	// \x07 is the type code of a module value, and \x01m is the key "m" with its length.
	{"value of a module", "REDIS0014\x07\x01m" + vectorset + allItems + lastKey, `at byte 9: key "m": the value belongs to a module that VegaDB does not have: its type is vectorset; 0/z`},
	{"section of a module", "REDIS0012\xf7" + vectorset + "\x02\x01" + allItems + lastKey, "0/z; data of the module vectorset"},
	// Type 28 (\x1c) with two elements: the short string "q" and an 8-byte integer.
	{"array", "REDIS0014\x1c\x01a\x02\x01\x01" + "\x00\x03\x01q" + "\x01\x01abcdefgh" + lastKey,
		`at byte 9: key "a": the value is an array of Redis 8.8, a type that VegaDB does not have; 0/z`},
	// The hash "h" holds f=v. Files of version 3 end without a checksum.
	{"zipmap", "REDIS0003\x09\x01h\x07\x01\x01f\x01\x00v\xff\xff", "0/h"},
	{"unterminated zipmap", "REDIS0003\x09\x01h\x06\x01\x01f\x01\x00v\xff", `at byte 9: key "h": the value is corrupt`},
	{"243 of Redis", "REDIS0013\xf3\x01name" + allItems + lastKey, "0/z; metadata that modules have added to keys"},
	{"243 of Valkey", "VALKEY080\xf3", "at byte 9: the server was importing slots"},
	// The size hints for a slot are skipped silently.
	{"244", "REDIS0012\xf4\x05\x01\x00" + lastKey, "0/z"},
	{"22 of Redis", "REDIS0012\x16\x01h", `at byte 9: key "h": record type 22`},
	{"24 of Valkey", "VALKEY080\x18\x01h", `at byte 9: key "h": record type 24`},
	{"107 of Redis Enterprise", "REDIS0012\x6b\x28" + lastKey, "at byte 9: record type 107"},
	{"unknown type without a key", "REDIS0012\x3f\x28" + lastKey, `at byte 9: key "": record type 63`},
	{"246", "REDIS0010\xf6" + lastKey, "at byte 9: record type 246 (0xf6)"},
	{"newest known Redis", withChecksum("REDIS0014"), "0/z"},
	{"newest known Valkey", withChecksum("VALKEY080"), "0/z"},
	{"newer Redis", withChecksum("REDIS0015"), "0/z; the snapshot has version 15" + accepted},
	{"newer Valkey", withChecksum("VALKEY081"), "0/z; the snapshot has version 81" + accepted},
	// The checksum was computed for a different signature.
	{"newer and corrupt", "REDIS0016" + withChecksum("REDIS0015")[9:], "0/z; at byte 23: the checksum is wrong"},
	{"newer without a checksum", "REDIS0015" + lastKey, "0/z; at byte 23: " + ErrNoChecksum.Error()},
	{"newer with an unknown type", withChecksum("REDIS0017\x21\x01k"), `at byte 9: key "k": record type 33`},
	{"241 of Redis", "REDIS0017\xf1", "at byte 9: the snapshot has keys that BLESS protects"},
	{"compressed by Valkey", "VCS\x01\x01\x00\x01\x04\x22", ErrCompressed.Error()},
	{"242 of Redis", "REDIS0015\xf2", "at byte 9: the snapshot has compact hashes"},
	{"242 of Valkey", "VALKEY081\xf2", "at byte 9: record type 242 (0xf2) of Valkey"},
	{"30 of Redis", "REDIS0015\x1e\x01h", `at byte 9: key "h": the snapshot has compact hashes`},
	{"30 of Valkey", "VALKEY081\x1e\x01h", `at byte 9: key "h": record type 30`},
	{"28 of Valkey", "VALKEY081\x1c\x01h", `at byte 9: key "h": record type 28`},
}

func TestFile_SignatureDeterminesMeaningOfCodes(t *testing.T) {
	for _, c := range dialects {
		// Counting the semicolons ensures that no further part follows the expected prefix.
		if got := describe(strings.NewReader(c.file)); !strings.HasPrefix(got, c.want) || strings.Count(got, ";") != strings.Count(c.want, ";") {
			t.Errorf("%s: describe() = %s\nwant prefix %s", c.name, got, c.want)
		}
	}
}

// FuzzFile checks that the result of reading a file does not depend on how its bytes are divided
// among reads.
func FuzzFile(f *testing.F) {
	for _, c := range dialects {
		f.Add(c.file)
	}
	f.Fuzz(func(t *testing.T, file string) {
		if whole, pieces := describe(strings.NewReader(file)), describe(iotest.OneByteReader(strings.NewReader(file))); whole != pieces {
			t.Errorf("results differ:\nread whole: %s\nread byte by byte: %s", whole, pieces)
		}
	})
}

// The first value is followed by two padding bytes ("??"). The second is 300 bytes long, so its
// length takes the five-byte form.
func TestZipmap_HasLongValuesAndUnusedBytes(t *testing.T) {
	long := strings.Repeat("x", 300)
	zipmap := "\x02" + "\x01a\x01\x02v??" + "\x01b\xfe\x2c\x01\x00\x00\x00" + long + "\xff"
	got, err := Restore(Seal(appendText([]byte{codeHashZipmap}, []byte(zipmap)), 3))
	want := &Value{Type: Hash, Elements: []Element{{Key: []byte("a"), Value: []byte("v")}, {Key: []byte("b"),
		Value: []byte(long)}}}
	if err != nil || !got.Equal(want) {
		t.Errorf("Restore() = %+v, %v; want %+v", got, err, want)
	}
}

// Redis cannot load a hash field whose expiry time exceeds 48 bits, whereas Valkey can.
func TestWriter_CapsFieldExpiryOnlyForRedis(t *testing.T) {
	const far = 9_000_000_000_000_000
	hash := Dump(&Value{Type: Hash, Elements: []Element{{Key: []byte("f"), ExpireAt: far}}})
	for want, create := range map[int64]func(io.Writer) *Writer{1<<48 - 1: NewWriter, far: NewValkeyWriter} {
		var file bytes.Buffer
		w := create(&file)
		if err := errors.Join(w.Add(0, []byte("h"), 0, hash), w.Close()); err != nil {
			t.Fatal(err)
		}
		r, err := NewReader(&file, Options{})
		if err != nil || !r.Next() || r.Soonest() != want {
			t.Errorf("reading the file back: want the field to expire at %d (NewReader error: %v)", want, err)
		}
	}
}

// moduleSection encodes a section of module data. It consists of the opcode, the module type ID, an
// unsigned item that indicates whether the section precedes (1) or follows (2) the keys, and the
// module's own items.
func moduleSection(name string, version int, when uint64, items ...Item) string {
	m := ModuleValue{Name: name, Version: version, Items: append([]Item{Unsigned(when)}, items...)}
	var e encoder
	m.encode(&e)
	e.buf[0] = opModule // replaces the type code
	return string(e.buf)
}

// Modules may store their own data before and after the keys. The Reader must skip these sections,
// return both keys, and mention each module once.
func TestFile_SkipsModuleSectionsAroundKeys(t *testing.T) {
	text := func(s string) Item { return Item{Kind: ItemText, Text: []byte(s)} }
	index := moduleSection("ft_index0", 24, 1, Unsigned(1), text("idx\x00"), Unsigned(1<<40), Double(1),
		Item{Kind: ItemSigned, Number: 1<<64 - 1}, Item{Kind: ItemFloat}, text(strings.Repeat("\xff", 100_000)))
	// Redis may also encode a module's strings as integers, or compress them.
	const encoded = "\x05\xc0\x07" + "\x05\xc2\x00\x00\x00\x01" + "\x05\xc3\x05\x1e" + "\x00a\xe0\x14\x00"
	file := "REDIS0012" + "\xfa\x09redis-ver\x058.0.0" +
		// Insert the encoded strings before the section's end marker.
		strings.TrimSuffix(index, "\x00") + encoded + "\x00" +
		moduleSection("scdtype00", 2, 1, Unsigned(0)) + moduleSection(JSONType, 3, 1) +
		// Database 0 with its size hints and key "a", then database 2 with key "b".
		"\xfe\x00\xfb\x01\x00" + "\x00\x01a\x01v" + "\xfe\x02" + "\x00\x01b\x01v" +
		moduleSection("scdtype00", 2, 2, Unsigned(0)) + moduleSection("GearsType", 1, 2, Unsigned(0)) +
		"\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	const want = "0/a; 2/b; search indexes in an unknown format (1): FT._LIST lists them; data of the module scdtype00; " +
		"data of the module ReJSON-RL; data of the module GearsType"
	for _, in := range []io.Reader{strings.NewReader(file), iotest.HalfReader(strings.NewReader(file))} {
		if got := describe(in); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// The search module's section defines two indexes, "books" and "films". The Reader must find both
// names without mistaking a field, synonym or alias for an index.
func TestFile_NamesEachSearchIndex(t *testing.T) {
	// In these lists, each word becomes a NUL-terminated string item, and each number becomes an
	// unsigned item.
	const (
		textField   = "title 0 1 0 7 0"
		tagField    = "tags 1 $.tags 8 0 7 1 ,"
		withScore   = "JSON 2 a: b: 0 1 language 1 score 0"
		withAliases = "HASH 1 c: 0 0 0 0 2 the and 60 2 first second"
		synonyms    = "2 boy 1 group child 1 group"
	)
	// The section starts with the number of indexes. Each index starts with its name, its flags (83
	// and 91) and its field count.
	section := "2 books 83 2 " + textField + " " + tagField + " " + withScore + " " + synonyms + " 60 0 " +
		"films 91 1 " + tagField + " " + withAliases
	var items []Item
	for word := range strings.FieldsSeq(section) {
		item := Item{Kind: ItemText, Text: []byte(word + "\x00")}
		if n, err := strconv.ParseUint(word, 10, 64); err == nil {
			item = Unsigned(n)
		}
		items = append(items, item)
	}
	file := "REDIS0012" + moduleSection("ft_index0", 27, 1, items...) + lastKey
	want := "0/z; " + DescribeIndex([]byte("books")) + "; " + DescribeIndex([]byte("films"))
	for _, in := range []io.Reader{strings.NewReader(file), iotest.OneByteReader(strings.NewReader(file))} {
		if got := describe(in); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
