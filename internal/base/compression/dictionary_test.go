package compression

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
)

// withChecksum returns body followed by its SHA-256 checksum, as in a dictionary file.
func withChecksum(body string) []byte {
	sum := sha256.Sum256([]byte(body))
	return append([]byte(body), sum[:]...)
}

const (
	// testHeader is the magic followed by format version 1 as a little-endian uint32.
	testHeader  = "VegaDict\x01\x00\x00\x00"
	testContent = `{"status":"paid","currency":"EUR"}`
)

func TestDictionary_RejectsInvalidFiles(t *testing.T) {
	valid := withChecksum(testHeader + testContent)
	if d, err := NewDictionary([]byte(testContent)); err != nil || !bytes.Equal(d.File(), valid) {
		t.Fatalf("NewDictionary() = %v, %v, want the documented layout", d, err)
	}
	// Each key is a substring of the error expected for that file.
	for want, file := range map[string][]byte{
		"not a dictionary": []byte(testContent),
		"truncated":        valid[:20],
		"corrupt":          bytes.Replace(valid, []byte("EUR"), []byte("USD"), 1),
		"version 2":        withChecksum("VegaDict\x02\x00\x00\x00" + testContent),
		"has 5 bytes":      withChecksum(testHeader + "short"),
		"has 65537 bytes":  withChecksum(testHeader + strings.Repeat("x", MaxDictionaryBytes+1)),
	} {
		if _, err := parseDictionary(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parseDictionary(%.30q) = %v, want an error containing %q", file, err, want)
		}
	}
}

// FuzzDictionary checks that no file crashes the parser, and that values round-trip through every
// dictionary that it accepts.
func FuzzDictionary(f *testing.F) {
	f.Add([]byte(testHeader+testContent), []byte(strings.Repeat(testContent, 3)))
	f.Fuzz(func(t *testing.T, body, value []byte) {
		// Random input almost never has a valid checksum, so also try it with one appended.
		for _, file := range [][]byte{body, withChecksum(string(body))} {
			d, err := parseDictionary(file)
			if err != nil {
				continue
			}
			// Include the dictionary's content in the value, so that the encoder refers to the
			// dictionary.
			value := slices.Concat(value, body, value)
			codec := d.Codec()
			stored := codec.Encode(make([]byte, EncodeBufferLen(len(value))), value)
			got := make([]byte, DecodedLen(stored))
			codec.Decode(got, stored)
			if !bytes.Equal(got, value) {
				t.Errorf("Decode(Encode(%q)) = %q, want the original value", value, got)
			}
		}
	})
}
