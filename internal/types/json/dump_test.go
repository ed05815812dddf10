package json_test

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check that DUMP and RESTORE exchange JSON documents in the format of Redis's JSON
// module, ReJSON-RL.
//
// The helpers are in json_test.go. newDatabase returns an empty in-memory store. db.want(reply,
// args...) runs a command and requires the given raw RESP reply, and db.wantDocument(key, text)
// requires the key to hold the given JSON text. shapes returns generators for several kinds of
// documents, such as arrays of objects and long strings, and s.document(n) generates one of about n
// bytes.

// payload returns a DUMP payload for a JSON document in the given version of Redis's format. In
// versions 2 and 3, data is JSON text, and in version 4 it is CBOR. Any further items follow the
// data.
func payload(version int, data string, extra ...rdb.Item) string {
	items := append([]rdb.Item{{Kind: rdb.ItemText, Text: []byte(data)}}, extra...)
	module := &rdb.ModuleValue{Name: "ReJSON-RL", Version: version, Items: items}
	return string(rdb.Dump(&rdb.Value{Type: rdb.Module, Module: module}))
}

// fromHex decodes hexadecimal digits, ignoring spaces.
func fromHex(digits string) string {
	data, _ := hex.DecodeString(strings.ReplaceAll(digits, " ", ""))
	return string(data)
}

// DUMP must return the compact JSON text in format version 3, both for a small document that is
// stored inline and for a large one that spans several records.
func TestDump_IsTheCompactTextAndRestoresTheDocument(t *testing.T) {
	for _, s := range shapes() {
		for _, bytes := range []int{100, 20_000} {
			db := newDatabase(t)
			text := s.document(bytes)
			db.want(ok, "JSON.SET", "k", "$", text)
			db.want(resptest.Bulk(payload(3, text)), "DUMP", "k")
			db.want(ok, "RESTORE", "copy", "0", payload(3, text))
			db.wantDocument("copy", text)
		}
	}
}

// cborCases maps hex-encoded CBOR to the equivalent JSON text. The untagged items are based on the
// examples in RFC 8949, appendix A.
var cborCases = map[string]string{
	// Integers, floats of each width, simple values and containers. The first byte gives the type,
	// so 39 03e7 is a negative integer with a 2-byte argument, -1 - 999.
	"1b ffffffffffffffff": "18446744073709551615",
	"39 03e7":             "-1000",
	"84 f93c00 f90001 fa47c35000 fb3ff199999999999a": "[1.0,5.960464477539063e-8,100000.0,1.1]",
	"83 f4 f5 f6":                  "[false,true,null]",
	"a2 6162 62225c 6161 82 a0 80": `{"b":"\"\\","a":[{},[]]}`,
	// Typed arrays (RFC 8746), which consist of a tag and a byte string. In order, the element
	// types are uint8, int16, float16, float32, float64 and Redis's bfloat16.
	"d840 42 01ff":             "[1,255]",
	"d84d 44 ffff 0001":        "[-1,256]",
	"d854 44 cd34 00c1":        "[0.3,-2.5]",
	"d855 44 9a99993e":         "[0.3]",
	"d856 48 9a9999999999f13f": "[1.1]",
	"da00010000 42 9a3e":       "[0.3]",
}

func TestRestore_ReadsRedisFormatVersions(t *testing.T) {
	db := newDatabase(t)
	// In version 2, further items may follow the text. They are ignored.
	db.want(ok, "RESTORE", "k", "0", payload(2, `{"a": 1}`, rdb.Unsigned(0)))
	db.wantDocument("k", `{"a":1}`)
	for digits, text := range cborCases {
		db.want(ok, "RESTORE", "k", "0", payload(4, fromHex(digits)), "REPLACE")
		db.wantDocument("k", text)
	}
}

func TestRestore_RejectsCorruptPayloadAndKeepsTheOldValue(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "k", "$", "1")
	// The first payload has truncated JSON, and the second has an extra item, which only version 2
	// allows.
	bad := []string{payload(3, `{"a":`), payload(3, "1", rdb.Unsigned(0))}
	// Each of these CBOR inputs is malformed or has no JSON equivalent. They include trailing data,
	// a map key that is not a string, an indefinite length, invalid UTF-8, NaN and excessive
	// nesting.
	for _, digits := range []string{
		"", "01 01", "a1 01 01", "9b ffffffffffffffff", "9f ff", "61 ff", "f97e00", "f7", "d84d 41 00",
		"c1 40", "d854 42 007c", "3b ffffffffffffffff", strings.Repeat("81", 200) + "01",
	} {
		bad = append(bad, payload(4, fromHex(digits)))
	}
	for _, p := range bad {
		db.want("-ERR Bad data format\r\n", "RESTORE", "k", "0", p, "REPLACE")
	}
	db.wantDocument("k", "1")
}

func TestEqual_IgnoresTheVersionAndTheOrderOfMembers(t *testing.T) {
	// This is the CBOR form of {"b":1,"a":[false,true]}. The table below maps JSON texts to whether
	// they must equal it. The order of array elements matters, and 1.0 differs from 1.
	cbor, err := rdb.Restore([]byte(payload(4, fromHex("a2 6162 01 6161 82 f4 f5"))))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		`{"b":1,"a":[false,true]}`: true, `{"a":[false,true],"b":1}`: true,
		`{"b":1,"a":[true,false]}`: false, `{"b":1.0,"a":[false,true]}`: false,
		`{"c":1,"a":[false,true]}`: false, `{"b":1}`: false,
	} {
		if v := rdb.JSON([]byte(text)); types.Table().Equal(cbor, &v) != want {
			t.Errorf("Equal(CBOR document, %s) = %v, want %v", text, !want, want)
		}
	}
}

func TestRestore_ErrorNamesTheUnsupportedVersion(t *testing.T) {
	// Only versions 2 to 4 are supported.
	for _, version := range []int{0, 5} {
		got := newDatabase(t).do("RESTORE", "k", "0", payload(version, "1"))
		if !strings.Contains(got, fmt.Sprintf("version %d of the format of ReJSON-RL", version)) {
			t.Errorf("RESTORE of version %d = %q, want an error that names the version", version, got)
		}
	}
}
