package importer

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// A group is a run of similar keys in an RDB file. Group n is stored in database n.
type group struct {
	keys    int
	records string // RDB records that precede each key
	value   *rdb.Value
	kept    int // minimum percentage of the keys that must be imported, or -1 for none of them
}

const (
	expiresSoon = "\xfc\x00\x00\x00\x00\x01\x00\x00\x00"
	expiresLate = "\xfc\x00\x00\x00\x00\x02\x00\x00\x00"
)

func text(bytes int) *rdb.Value { return &rdb.Value{Text: make([]byte, bytes)} }

// collection returns a value with the given number of 1,000-byte elements.
func collection(typ rdb.Type, elements int) *rdb.Value {
	v := &rdb.Value{Type: typ}
	if typ == rdb.StreamType {
		v.Stream = &rdb.Stream{Last: rdb.StreamID{Ms: 1 << 20}, Added: uint64(elements)}
	}
	for i := range elements {
		element := fmt.Appendf(nil, "%01000d", i)
		if v.Stream == nil {
			v.Elements = append(v.Elements, rdb.Element{Key: element, Value: element})
			continue
		}
		entry := rdb.StreamEntry{ID: rdb.StreamID{Ms: uint64(i + 1)}, Fields: [][]byte{[]byte("f"), element}}
		v.Stream.Entries = append(v.Stream.Entries, entry)
	}
	return v
}

type memoryFile struct{ *bytes.Reader }

func (f memoryFile) Size() (int64, error) { return f.Reader.Size(), nil }
func (memoryFile) Name() string           { return "dump.rdb" }
func (memoryFile) Close() error           { return nil }

func sourceOf(groups []group) *Source {
	const payloadTrailer = 10 // version and checksum
	file := []byte("REDIS0011")
	for db, g := range groups {
		file = append(file, 0xfe, byte(db))
		payload := rdb.Dump(g.value)
		for i := range g.keys {
			file = append(append(file, g.records...), payload[0], 4)
			file = binary.BigEndian.AppendUint32(file, uint32(i))
			file = append(file, payload[1:len(payload)-payloadTrailer]...)
		}
	}
	return &Source{File: memoryFile{bytes.NewReader(append(file, "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...))}}
}
