package snapshot

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"runtime"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// fuzzAllocBytes is the fixed allocation allowance for reading a file. It covers the read window
// and two block buffers, each of which may grow once. The tests add allowances for the file's
// length and for gatheredBytes.
const fuzzAllocBytes = 6 << 20

// gatheredBytes returns the decoded size of the blocks in file that the reader assembles in memory.
// These hold the Raft group's state (its data other than keys) and the entries that are too large
// for one block. Growing the buffers for them allocates several times this amount.
func gatheredBytes(file []byte) uint64 {
	sum := uint64(0)
	for rest := file[min(headerBytes, len(file)):]; len(rest) >= blockHeaderBytes; {
		h, err := decodeBlockHeader(rest)
		if n := blockHeaderBytes + int(h.stored); err == nil && n <= len(rest) {
			if h.kind != kindEntries {
				sum += uint64(h.decoded)
			}
			rest = rest[n:]
			continue
		}
		break
	}
	return sum
}

// FuzzFile loads arbitrary bytes as a snapshot file, and checks that Load allocates a bounded
// amount of memory and either returns consistent counts or a *FileError. If repair is true, it
// first corrects the checksums so that the fuzzer can reach the code behind them.
func FuzzFile(f *testing.F) {
	fs := newMem(f)
	// The first seeds are valid snapshots of group 1 at log index 40. They contain no entries, 1
	// and 30 small entries, and 3 entries with random 500-byte values.
	for i, src := range []*sliceSource{{}, numbered(1), numbered(30), incompressible(3, 500, 1)} {
		info := write(f, fs, testMeta(1, 40), src)
		f.Add(readFile(f, fs, info.Path), i%2 == 0)
	}
	// These seeds have 10 bytes of state and several blocks of state, each with and without
	// entries.
	for _, m := range []Meta{withState(testMeta(1, 40), 10), withState(testMeta(0, 40), 300_000)} {
		f.Add(readFile(f, fs, write(f, fs, m, numbered(2)).Path), true)
		f.Add(readFile(f, fs, write(f, fs, m, nil).Path), true)
	}
	zeros := bytes.Repeat([]byte{0}, MaxBlockBytes) // compresses to almost nothing
	packed := blockHeader{kind: kindState, codec: codecS2, decoded: MaxBlockBytes}
	// forge and forgeState build a file with valid checksums from block headers and block bodies.
	// The first argument of forgeState is the declared length of the state. This tiny file has a
	// state that decompresses to 3 MiB.
	f.Add(forgeState(3<<20, []blockHeader{packed, packed, packed}, [][]byte{s2.Encode(nil, zeros), s2.Encode(nil, zeros), s2.Encode(nil, zeros)}, nil), true)
	entry := append(appendPrefix(nil, 40, &store.Entry{Key: []byte("k"), Value: []byte("v")}), "kv"...)
	f.Add(forge([]blockHeader{{kind: kindEntries, codec: codecS2, decoded: uint32(len(entry)), entries: 1}}, [][]byte{s2.Encode(nil, entry)}, nil), true)
	// An invalid file, in which a small entry is stored as pieces.
	f.Add(forge([]blockHeader{{kind: kindFirst, entries: 1}, {kind: kindContinued}}, [][]byte{entry, entry}, nil), true)
	f.Fuzz(func(t *testing.T, file []byte, repair bool) {
		if repair {
			file = withValidChecksums(file)
		}
		fs := newMem(t)
		path := testDir + "/any"
		writeFileBytes(t, fs, path, file)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		var announced, delivered uint64
		var state int
		m, err := Load(fs, path, func(m Meta) (Sink, error) {
			announced = m.Entries
			state = len(m.State)
			return Each(func(e *store.Entry) error {
				delivered++
				if e.Version > m.Index {
					t.Errorf("entry version = %d, want at most the snapshot's index %d", e.Version, m.Index)
				}
				return nil
			}), nil
		})
		runtime.ReadMemStats(&after)
		// A forged length field must not cause a huge allocation, so the limit depends only on the
		// data that is really present. The factors 8 and 6 are margins for buffers that grow
		// repeatedly.
		if got, limit := after.TotalAlloc-before.TotalAlloc,
			uint64(fuzzAllocBytes+8*len(file))+6*gatheredBytes(file); got > limit {
			t.Errorf("reading a %d-byte file allocated %d bytes, want at most %d", len(file), got, limit)
		}
		if err == nil && (m.Entries != delivered || announced != delivered || state != len(m.State)) {
			t.Errorf("entries: %d delivered, %d passed to open, %d returned; state bytes: %d passed to "+
				"open, %d returned; want the counts to agree",
				delivered, announced, m.Entries, state, len(m.State))
		}
		var fe *FileError
		if err != nil && !errors.As(err, &fe) {
			t.Errorf("Load() = %v, want a *FileError", err)
		}
	})
}

// withValidChecksums returns a copy of file in which the magic bytes, the checksums and the file
// length are correct, as far as the file's structure allows.
func withValidChecksums(file []byte) []byte {
	file = bytes.Clone(file)
	if len(file) < headerBytes+footerBytes {
		return file
	}
	le := binary.LittleEndian
	copy(file, headerMagic[:])
	le.PutUint32(file[headerCRCOff:], crc32.Checksum(file[:headerCRCOff], castagnoli))
	s := checksummer{seed: le.Uint32(file[headerCRCOff:])}
	number := uint64(0)
	for rest := file[headerBytes : len(file)-footerBytes]; len(rest) >= blockHeaderBytes; number++ {
		// Offset 8 of a block header holds the stored length of the body.
		n := uint64(le.Uint32(rest[8:])) + blockHeaderBytes
		if n > uint64(len(rest)) {
			break
		}
		le.PutUint32(rest, s.block(rest[:n], number))
		rest = rest[n:]
	}
	end := file[len(file)-footerBytes:]
	copy(end, footerMagic[:])
	// The footer holds the file length at offset 32, the header's CRC at 48, and the CRC of all the
	// block CRCs at 52.
	le.PutUint64(end[32:], uint64(len(file)))
	le.PutUint32(end[48:], s.seed)
	le.PutUint32(end[52:], s.chain)
	le.PutUint32(end[footerCRCOff:], crc32.Checksum(end[:footerCRCOff], castagnoli))
	return file
}

// FuzzEntry decodes arbitrary bytes as an entry. Any entry that decodes successfully must survive
// being encoded and decoded again.
func FuzzEntry(f *testing.F) {
	// Throughout, 100 is the snapshot's index, relative to which versions are encoded.
	for _, e := range []store.Entry{{}, {Key: []byte("k"), Value: []byte("v"), Version: 3}, {Key: []byte("k"), ExpireAt: -5, Kind: 9}} {
		f.Add(append(append(appendPrefix(nil, 100, &e), e.Key...), e.Value...))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var e, decoded store.Entry
		n, err := decodeEntry(b, 100, &e)
		if err != nil {
			return
		}
		if n > len(b) || len(e.Key)+len(e.Value) > n {
			t.Fatalf("decodeEntry consumed %d of %d bytes for a %d-byte key and a %d-byte value",
				n, len(b), len(e.Key), len(e.Value))
		}
		encoded := append(append(appendPrefix(nil, 100, &e), e.Key...), e.Value...)
		if uint64(len(encoded)) != entryLen(100, &e) {
			t.Fatalf("entryLen() = %d, want %d", entryLen(100, &e), len(encoded))
		}
		if _, err := decodeEntry(encoded, 100, &decoded); err != nil ||
			!equalEntries([]store.Entry{e}, []store.Entry{decoded}) {
			t.Fatalf("round trip of %+v = %+v, %v", e, decoded, err)
		}
	})
}
