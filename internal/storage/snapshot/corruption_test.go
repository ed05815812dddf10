package snapshot

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file checks that corrupt snapshot files are rejected. A file consists of a header,
// checksummed blocks and a footer. The first blocks hold the Raft group's state (its data other
// than keys), and the others hold entries (keys and values). An entry that is larger than a block
// is split into pieces.
//
// Most tests alter a valid file and rely on the checksums to detect the change. The last one forges
// files with valid checksums, to exercise the reader's structural checks.
//
// Valid files are created on an in-memory file system (newMem) by write(t, fs, meta, entries).
// testMeta(g, i) describes the snapshot of group g at log index i, and pathOf(g, i) is its path.
// withState(meta, n) adds n bytes of state, and numbered(n) supplies n small entries.

// blocksOf splits a snapshot file into its blocks.
func blocksOf(file []byte) [][]byte {
	var out [][]byte
	for rest := file[headerBytes : len(file)-footerBytes]; len(rest) > 0; {
		// Offset 8 of a block header holds the stored length of the body.
		n := blockHeaderBytes + int(binary.LittleEndian.Uint32(rest[8:]))
		out = append(out, rest[:n:n])
		rest = rest[n:]
	}
	return out
}

// incompressible returns a Source of n entries with pseudorandom values of the given size, so that
// its blocks are stored uncompressed.
func incompressible(n, size int, seed byte) *sliceSource {
	s := &sliceSource{}
	x := uint64(seed) + 1
	for i := range n {
		v := make([]byte, size)
		for j := range v {
			// This is the xorshift64 generator.
			x ^= x << 13
			x ^= x >> 7
			x ^= x << 17
			v[j] = byte(x)
		}
		s.all = append(s.all, store.Entry{Key: fmt.Appendf(nil, "k%d", i), Value: v, Version: 1})
	}
	return s
}

// assertCorrupt checks that both Load and Verify reject file as corrupt, and that the error gives
// the path and a valid offset.
func assertCorrupt(t *testing.T, what string, file []byte) *FileError {
	t.Helper()
	fs := newMem(t)
	path := pathOf(1, 40)
	writeFileBytes(t, fs, path, file)
	_, err := Verify(fs, path)
	var fe *FileError
	if !errors.Is(err, ErrCorrupt) || !errors.As(err, &fe) {
		t.Errorf("%s: Verify() = %v, want a FileError that matches ErrCorrupt", what, err)
		return &FileError{}
	}
	if fe.Path != path || fe.Offset < 0 || fe.Offset > int64(len(file)) {
		t.Errorf("%s: error refers to %s at offset %d, want an offset within %s", what, fe.Path, fe.Offset, path)
	}
	if _, _, err := collect(fs, path); !errors.Is(err, ErrCorrupt) {
		t.Errorf("%s: Load() = %v, want ErrCorrupt", what, err)
	}
	return fe
}

// validFiles returns small valid snapshot files with every combination of entries and state.
func validFiles(t *testing.T) map[string][]byte {
	fs := newMem(t)
	return map[string][]byte{
		"entries":           readFile(t, fs, write(t, fs, testMeta(1, 40), numbered(40)).Path),
		"state and entries": readFile(t, fs, write(t, fs, withState(testMeta(1, 40), 200), numbered(5)).Path),
		"state alone":       readFile(t, fs, write(t, fs, withState(testMeta(1, 40), 200), nil).Path),
		"nothing":           readFile(t, fs, write(t, fs, testMeta(1, 40), nil).Path),
	}
}

func TestCorruption_FlippedBitIsDetectedAndLocated(t *testing.T) {
	for name, file := range validFiles(t) {
		t.Run(name, func(t *testing.T) { everyFlippedBit(t, file) })
	}
}

// everyFlippedBit flips one bit in each byte of file in turn, and checks that the corruption is
// reported at the right place.
func everyFlippedBit(t *testing.T, file []byte) {
	for i := range file {
		bad := bytes.Clone(file)
		bad[i] ^= 1 << (i % 8)
		fe := assertCorrupt(t, fmt.Sprintf("bit %d of byte %d", i%8, i), bad)
		// The reported offset must be in the same section of the file as the flipped bit.
		var from, to int64
		switch {
		case i < headerBytes:
			from = 0
			to = headerBytes
		case i >= len(file)-footerBytes:
			from = int64(len(file) - footerBytes)
			to = int64(len(file))
		default:
			from = headerBytes
			to = int64(len(file) - footerBytes)
		}
		if fe.Offset < from || fe.Offset >= to {
			t.Errorf("flipped byte %d: error offset = %d, want it in [%d, %d)", i, fe.Offset, from, to)
		}
	}
}

func TestCorruption_EveryTruncationIsRejected(t *testing.T) {
	for name, file := range validFiles(t) {
		for n := range file {
			assertCorrupt(t, fmt.Sprintf("%s truncated to %d bytes", name, n), file[:n])
		}
		assertCorrupt(t, name+" with an extra byte", append(bytes.Clone(file), 0))
		assertCorrupt(t, name+" twice", append(bytes.Clone(file), file...))
	}
}

func TestCorruption_MisplacedOrForeignBlocksAreRejected(t *testing.T) {
	fs := newMem(t)
	// The two files have the same contents and differ only in their index, so only the checksums
	// can tell their blocks apart.
	a := readFile(t, fs, write(t, fs, withState(testMeta(1, 40), 200_000), incompressible(600, 1000, 1)).Path)
	b := readFile(t, fs, write(t, fs, withState(testMeta(1, 39), 200_000), incompressible(600, 1000, 1)).Path)
	blocks := blocksOf(a)
	foreignBlocks := blocksOf(b)
	// Byte 4 of a block is its kind. The cases below rely on blocks 0 and 1 holding the state.
	if len(blocks) < 6 || blocks[1][4] != kindState || blocks[2][4] != kindEntries {
		t.Fatalf("got %d blocks, want two state blocks followed by at least four entries blocks", len(blocks))
	}
	join := func(blocks ...[]byte) []byte {
		return bytes.Join(append(append([][]byte{a[:headerBytes]}, blocks...), a[len(a)-footerBytes:]), nil)
	}
	if !bytes.Equal(join(blocks...), a) {
		t.Fatal("joining the blocks does not reproduce the file")
	}
	replaceBlock := func(i int, block []byte) []byte {
		changed := append([][]byte(nil), blocks...)
		changed[i] = block
		return join(changed...)
	}
	swapped := append([][]byte(nil), blocks...)
	for i := range len(blocks) - 1 {
		swapped[i], swapped[i+1] = swapped[i+1], swapped[i]
		assertCorrupt(t, fmt.Sprintf("blocks %d and %d swapped", i, i+1), join(swapped...))
		swapped[i], swapped[i+1] = swapped[i+1], swapped[i]
	}
	assertCorrupt(t, "duplicated block", replaceBlock(1, blocks[0]))
	assertCorrupt(t, "state block from another snapshot", replaceBlock(1, foreignBlocks[1]))
	assertCorrupt(t, "entries block from another snapshot", replaceBlock(3, foreignBlocks[3]))
	assertCorrupt(t, "missing block", join(blocks[1:]...))
	assertCorrupt(t, "all blocks missing", join())
	assertCorrupt(t, "another snapshot's blocks", join(foreignBlocks...))
	assertCorrupt(t, "another snapshot's header", append(bytes.Clone(b[:headerBytes]), a[headerBytes:]...))
	assertCorrupt(t, "block overwritten with zeros", replaceBlock(1, make([]byte, len(blocks[1]))))
}

func TestCorruption_MisnamedFileIsRejected(t *testing.T) {
	fs := newMem(t)
	info := write(t, fs, testMeta(2, 40), numbered(40))
	for _, path := range []string{pathOf(1, 40), pathOf(2, 41)} {
		writeFileBytes(t, fs, path, readFile(t, fs, info.Path))
		if _, err := Verify(fs, path); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "holds group 2 at index 40") {
			t.Errorf("Verify(%s) = %v, want ErrCorrupt that names the real group and index", filepath.Base(path), err)
		}
	}
	// A name that does not look like a snapshot name, such as a backup's, is not checked against
	// the header.
	writeFileBytes(t, fs, testDir+"/backup", readFile(t, fs, info.Path))
	if _, err := Verify(fs, testDir+"/backup"); err != nil {
		t.Error(err)
	}
}

func TestCorruption_OtherFileTypesAreRejected(t *testing.T) {
	for name, file := range map[string][]byte{
		"nothing": {},
		"text":    []byte(strings.Repeat("this is a text file\n", 50)),
		"zeros":   make([]byte, 4096),
	} {
		assertCorrupt(t, name, file)
	}
}

func TestCorruption_NewerFormatVersionIsNotCorruption(t *testing.T) {
	fs := newMem(t)
	info := write(t, fs, testMeta(1, 40), numbered(40))
	file := readFile(t, fs, info.Path)
	// Raise the version at offset 8, and correct the header's checksum.
	binary.LittleEndian.PutUint32(file[8:], formatVersion+1)
	binary.LittleEndian.PutUint32(file[headerCRCOff:], crc32.Checksum(file[:headerCRCOff], castagnoli))
	// A newer version may change everything after the header.
	file = append(file[:headerBytes], make([]byte, 500)...)
	writeFileBytes(t, fs, info.Path, file)
	_, err := Verify(fs, info.Path)
	if !errors.Is(err, ErrVersion) || errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "version 2; this program reads version 1") {
		t.Errorf("Verify() = %v, want ErrVersion naming both versions, and not ErrCorrupt", err)
	}
}

// forge builds a file and gives it valid checksums, simulating the output of a buggy writer. Block
// i has the header blocks[i] and the body bodies[i], and lengths that are zero in a header are
// filled in. If change is not nil, it may alter the footer. The snapshot's index is 40.
func forge(blocks []blockHeader, bodies [][]byte, change func(*footer)) []byte {
	return forgeState(0, blocks, bodies, change)
}

// forgeState is like forge, but the header declares stateBytes bytes of state.
func forgeState(stateBytes uint32, blocks []blockHeader, bodies [][]byte, change func(*footer)) []byte {
	h := header{Meta: testMeta(1, 40), version: formatVersion, stateBytes: stateBytes}
	file := h.encode()
	f := footer{headerCRC: h.crc}
	s := checksummer{seed: h.crc}
	for i, body := range bodies {
		bh := blocks[i]
		b := append(make([]byte, blockHeaderBytes), body...)
		if bh.stored == 0 {
			bh.stored = uint32(len(body))
		}
		if bh.decoded == 0 {
			bh.decoded = bh.stored
		}
		s.seal(b, bh, uint64(i))
		f.blocks++
		f.bodyBytes += uint64(bh.decoded)
		f.entries += uint64(bh.entries)
		file = append(file, b...)
	}
	f.chain = s.chain
	f.fileBytes = uint64(len(file) + footerBytes)
	if change != nil {
		change(&f)
	}
	return append(file, f.encode()...)
}

// unknownFlags returns a file with no blocks whose header has an undefined flag set.
func unknownFlags() []byte {
	file := forge(nil, nil, nil)
	// The flags are at offset 44, and only the lowest bit is defined.
	file[44] = 2
	return withValidChecksums(file)
}

// Each case is a file whose checksums are correct but whose structure is invalid in one way. The
// test first verifies a consistent file built from the same parts, to show that forging alone does
// not cause a rejection.
func TestCorruption_InconsistentFileWithValidChecksumsIsRejected(t *testing.T) {
	entry := appendPrefix(nil, 40, &store.Entry{Key: []byte("k"), Value: []byte("v"), Version: 7})
	entry = append(entry, "kv"...)
	one := blockHeader{kind: kindEntries, entries: 1}
	// piece is the first block of a large entry, and tail is the remainder.
	piece := bytes.Repeat([]byte{0}, MaxBlockBytes)
	copy(piece, appendPrefix(nil, 40, &store.Entry{Key: []byte("k"), Value: make([]byte, MaxBlockBytes+5)}))
	first := blockHeader{kind: kindFirst, entries: 1}
	// The entry has a 6-byte prefix, a 1-byte key and a value of MaxBlockBytes+5 bytes, so 12 bytes
	// do not fit in the first piece.
	tail := make([]byte, int(5+1+5+1))

	state := blockHeader{kind: kindState}
	s := []byte("state")
	fs := newMem(t)
	good := forgeState(10, []blockHeader{state, state, one, first, {kind: kindContinued}},
		[][]byte{s, s, entry, piece, tail[:12]}, nil)
	writeFileBytes(t, fs, pathOf(1, 40), good)
	if _, err := Verify(fs, pathOf(1, 40)); err != nil {
		t.Fatalf("Verify() of a consistent forged file = %v, want nil", err)
	}
	for name, file := range map[string][]byte{
		"unknown kind":  forge([]blockHeader{{kind: 9, entries: 1}}, [][]byte{entry}, nil),
		"kind zero":     forge([]blockHeader{{kind: 0, entries: 1}}, [][]byte{entry}, nil),
		"unknown codec": forge([]blockHeader{{kind: kindEntries, codec: 2, entries: 1}}, [][]byte{entry}, nil),
		"stored length mismatch": forge([]blockHeader{{kind: kindEntries, decoded: 99, entries: 1}},
			[][]byte{entry}, nil),
		"block past the limit": forge([]blockHeader{one}, [][]byte{make([]byte, MaxBlockBytes+1)}, nil),
		"decoded past the limit": forge([]blockHeader{{kind: kindEntries, codec: codecS2,
			decoded: MaxBlockBytes + 1, entries: 1}}, [][]byte{s2.Encode(nil, make([]byte, MaxBlockBytes+1))}, nil),
		"S2 length mismatch": forge([]blockHeader{{kind: kindEntries, codec: codecS2, decoded: 50, entries: 1}},
			[][]byte{s2.Encode(nil, make([]byte, 60))}, nil),
		"invalid S2 data": forge([]blockHeader{{kind: kindEntries, codec: codecS2, decoded: 5, entries: 1}},
			[][]byte{{5, 0xFF, 0xFF}}, nil),
		"last entry truncated": forge([]blockHeader{{kind: kindEntries, entries: 2}},
			[][]byte{append(bytes.Clone(entry), entry[:3]...)}, nil),
		"entry count differs":  forge([]blockHeader{{kind: kindEntries, entries: 2}}, [][]byte{entry}, nil),
		"entry overruns block": forge([]blockHeader{one}, [][]byte{entry[:len(entry)-1]}, nil),
		"unknown entry flags":  forge([]blockHeader{one}, [][]byte{append([]byte{0x80}, entry[1:]...)}, nil),
		// The raw bytes are flags, key length, value length, age, key and value. An age of 41 at
		// index 40 would be version -1. In the next case, flag 1 announces an 8-byte expiry time.
		"version below zero": forge([]blockHeader{one}, [][]byte{{0, 1, 1, 41, 'k', 'v'}}, nil),
		"expiry zero": forge([]blockHeader{one},
			[][]byte{{1, 1, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 'k', 'v'}}, nil),
		"unterminated varint": forge([]blockHeader{one}, [][]byte{bytes.Repeat([]byte{0xFF}, 40)[:40]}, nil),
		"huge length": forge([]blockHeader{one}, [][]byte{append([]byte{0},
			bytes.Repeat([]byte{0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 1}, 3)...)}, nil),
		"no first piece":         forge([]blockHeader{{kind: kindContinued}}, [][]byte{piece}, nil),
		"first piece twice":      forge([]blockHeader{first, first}, [][]byte{piece, piece}, nil),
		"large entry incomplete": forge([]blockHeader{first}, [][]byte{piece}, nil),
		"entries in large entry": forge([]blockHeader{first, one}, [][]byte{piece, entry}, nil),
		"large entry too long": forge([]blockHeader{first, {kind: kindContinued}},
			[][]byte{piece, append(tail, 0, 0)}, nil),
		"short piece": forge([]blockHeader{first, {kind: kindContinued}},
			[][]byte{piece[:MaxBlockBytes-1], append(tail, 0)}, nil),
		"small entry as pieces":  forge([]blockHeader{first}, [][]byte{entry}, nil),
		"undeclared state":       forge([]blockHeader{state, one}, [][]byte{s, entry}, nil),
		"state too long":         forgeState(4, []blockHeader{state, one}, [][]byte{s, entry}, nil),
		"state too short":        forgeState(6, []blockHeader{state, one}, [][]byte{s, entry}, nil),
		"extra state block":      forgeState(5, []blockHeader{state, state, one}, [][]byte{s, s, entry}, nil),
		"state after entries":    forgeState(5, []blockHeader{one, state}, [][]byte{entry, s}, nil),
		"state alone, too short": forgeState(6, []blockHeader{state}, [][]byte{s}, nil),
		"state with an entry": forgeState(5, []blockHeader{{kind: kindState, entries: 1}, one},
			[][]byte{s, entry}, nil),
		"state in large entry": forgeState(5, []blockHeader{state, first, state, {kind: kindContinued}},
			[][]byte{s, piece, s, tail[:12]}, nil),
		"more state than allowed": forgeState(MaxStateBytes+1, []blockHeader{state, one}, [][]byte{s, entry}, nil),
		"state and no blocks":     forgeState(5, nil, nil, func(f *footer) { f.bodyBytes = 5 }),
		"entry count too high": forgeState(8, []blockHeader{state, one}, [][]byte{make([]byte, 8), entry},
			func(f *footer) { f.entries = 3 }),
		"unknown flags":  unknownFlags(),
		"footer: blocks": forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.blocks = 2 }),
		"footer: no blocks": forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) {
			f.blocks = 0
			f.bodyBytes = 0
			f.entries = 0
		}),
		"footer: many blocks":  forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.blocks = 1 << 60 }),
		"footer: entries":      forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.entries = 0 }),
		"footer: many entries": forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.entries = 1 << 50 }),
		"footer: body":         forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.bodyBytes++ }),
		"footer: large body":   forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.bodyBytes = 1 << 60 }),
		"footer: length":       forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.fileBytes++ }),
		"footer: chain":        forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.chain++ }),
		"footer: header":       forge([]blockHeader{one}, [][]byte{entry}, func(f *footer) { f.headerCRC++ }),
	} {
		assertCorrupt(t, name, file)
	}
}
