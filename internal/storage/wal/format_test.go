package wal

import (
	"bytes"
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests cover the encoding of a segment, which is one file of the log. A segment has a header
// followed by batches. A batch is a run of records and a commit record, which holds the batch's
// number, the number of the newest batch known to be durable, and two checksums. The checksums are
// seeded with the file offset and the segment's identity, which consists of its number and a random
// salt.

func TestFormat_RecordsReadBackAsWritten(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var buf []byte
		var want []Record
		for range rapid.IntRange(1, 5).Draw(t, "records") {
			r := Record{
				Group:   rapid.Uint32().Draw(t, "group"),
				Type:    uint8(rapid.IntRange(1, 255).Draw(t, "type")),
				Term:    rapid.Uint64Range(0, 1<<56-1).Draw(t, "term"),
				Index:   rapid.Uint64().Draw(t, "index"),
				Payload: rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "payload"),
			}
			before := len(buf)
			buf = appendRecord(buf, &r)
			if got := int64(len(buf) - before); got != recordSize(len(r.Payload)) {
				t.Fatalf("appendRecord() added %d bytes, but recordSize() = %d", got, recordSize(len(r.Payload)))
			}
			want = append(want, r)
		}
		for _, w := range want {
			r, size := decodeRecord(buf)
			if !sameRecord(r, w) {
				t.Fatalf("decodeRecord() = %+v, want %+v", r, w)
			}
			if cap(r.Payload) != len(r.Payload) {
				t.Fatal("the payload has spare capacity, so appending to it would overwrite the next record")
			}
			buf = buf[size:]
		}
	})
}

// A batch must fail verification at another offset, in another segment, and in an earlier file with
// the same name but a different salt.
func TestFormat_BatchIsValidOnlyAtItsOriginalLocation(t *testing.T) {
	id := newIdentity(3, 0xABCDEF)
	const off = headerBytes + 64
	records := appendRecord(nil, rec(1, 1, 50))
	n := int64(len(records))
	// Encode batch number 9, which confirms that batch 8 is durable, for segment 3 with salt
	// 0xABCDEF. Each case below verifies it with an identity and an offset, and ok is whether it
	// must be valid.
	b := appendCommit(bytes.Clone(records), id, off, 9, 8)
	for name, tc := range map[string]struct {
		id  identity
		off int64
		ok  bool
	}{
		"original location": {id, off, true},
		"another offset":    {id, off + recordAlign, false},
		"distant offset":    {id, off + 1<<30, false},
		"another segment":   {newIdentity(4, 0xABCDEF), off, false},
		"another salt":      {newIdentity(3, 0xABCDEE), off, false},
	} {
		c, commitOK := decodeCommit(b[n:], tc.id, tc.off+n)
		batchOK := verifyBatch(b, tc.id, tc.off)
		if commitOK != tc.ok || batchOK != tc.ok {
			t.Errorf("%s: commit record valid = %v, batch valid = %v, want both %v", name, commitOK, batchOK, tc.ok)
		}
		if tc.ok && (c != commit{bytes: uint32(n), seq: 9, synced: 8}) {
			t.Errorf("decodeCommit() = %+v, want bytes %d, seq 9 and synced 8", c, n)
		}
	}
}

func TestFormat_HeadersReadBackAsWritten(t *testing.T) {
	// The segment number is 42, and the salt is arbitrary.
	want := header{identity: newIdentity(42, 4711), created: 1_700_000_000_000}
	b := want.encode()
	got, err := decodeHeader(b, "f", 42)
	if err != nil || got != want {
		t.Fatalf("decodeHeader() = %+v, %v, want %+v", got, err, want)
	}
	for name, bad := range map[string][]byte{
		"short": b[:headerBytes-1], "empty": nil, "zeros": make([]byte, headerBytes),
	} {
		if _, err := decodeHeader(bad, "f", 42); !errors.Is(err, ErrCorrupt) {
			t.Errorf("decodeHeader(%s) = %v, want ErrCorrupt", name, err)
		}
	}
	if _, err := decodeHeader(b, "f", 43); !errors.Is(err, ErrCorrupt) {
		t.Errorf("decodeHeader() with the wrong segment number = %v, want ErrCorrupt", err)
	}
}

// This test pins the on-disk encoding. Any change that breaks it requires a new format version.
func TestFormat_LayoutStaysTheSame(t *testing.T) {
	id := newIdentity(1, 2)
	// Encode one record as batch 7, directly after the header of segment 1 (salt 2), with batch 6
	// as the newest durable batch.
	b := appendCommit(appendRecord(nil, &Record{Group: 3, Type: 4, Term: 5, Index: 6, Payload: []byte("abc")}), id, headerBytes, 7, 6)
	want := []byte{
		3, 0, 0, 0, 3, 0, 0, 0, // length, group
		4, 5, 0, 0, 0, 0, 0, 0, // type, term
		6, 0, 0, 0, 0, 0, 0, 0, // index
		'a', 'b', 'c', 0, 0, 0, 0, 0, // payload, padded
		0x70, 0x17, 0x44, 0xC0, 32, 0, 0, 0, // marker, bytes
		7, 0, 0, 0, 0, 0, 0, 0, // batch number
		6, 0, 0, 0, 0, 0, 0, 0, // newest durable batch
	}
	// The batch ends with two 4-byte checksums, which want omits. The second one covers the first,
	// and is checked below.
	if !bytes.Equal(b[:len(want)], want) || len(b) != len(want)+8 {
		t.Fatalf("the layout has changed:\n%x\nwant\n%x", b[:len(want)], want)
	}
	if got := le.Uint32(b[len(b)-4:]); got != 0xc2e99da1 {
		t.Fatalf("batch checksum = %#x, want 0xc2e99da1", got)
	}
}
