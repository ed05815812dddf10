package importer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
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

// Each file is larger than the limit of 4 MiB, which holds about 3,800 small values.
func TestRun_LeavesOutOnlyEvictableKeysThatDoNotFit(t *testing.T) {
	const limit = 4 << 20
	small := text(1000)
	for _, test := range []struct {
		policy string
		groups []group
	}{
		{"allkeys-random", []group{{8000, "", small, 40}}},
		{"allkeys-lru", []group{{1000, "\xf8\x01", small, 100}, {8000, "\xf8\x3f", small, 25}}},
		{"allkeys-lfu", []group{{1000, "\xf9\x10", small, 100}, {8000, "\xf9\x05", small, 25}}},
		{"volatile-ttl", []group{{1000, expiresLate, small, 100}, {8000, expiresSoon, small, 25}}},
		{"volatile-lru", []group{{8000, expiresSoon, small, 0}, {2000, "", small, 100}, {1, "", text(1 << 20), 100}}},
		{"volatile-random", []group{{3400, "", small, 100}, {1, expiresSoon, collection(rdb.List, 900), -1}}},
		{"allkeys-lru", []group{{2000, "", small, 100}, {1, "", text(5 << 20), -1}}},
		{"allkeys-lru", []group{{2000, "", small, 100}, {1, "", collection(rdb.StreamType, 8000), -1}}},
	} {
		o, tables := newOptions(t, limit)
		o.Evictor.SetEviction(test.policy)
		var log strings.Builder
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		if _, err := Run(t.Context(), sourceOf(test.groups), o); err != nil || o.Memory.Over() {
			t.Fatalf("%s: Run() = %v with %d bytes of data, want at most %d", test.policy, err, o.Memory.Data(), limit)
		}
		var kept [database.Low]int
		for _, table := range tables {
			table.Sample(store.Window{}.Next(1), false, func(c *store.Candidate) {
				db, _ := database.Split(c.Key)
				kept[db]++
			})
		}
		missing := 0
		for db, g := range test.groups {
			missing += g.keys - kept[db]
			if kept[db] < g.keys*g.kept/100 || (g.kept < 0 && kept[db] > 0) {
				t.Errorf("%s: kept %d of %d keys in group %d, want %d%%", test.policy, kept[db], g.keys, db, g.kept)
			}
		}
		if want := fmt.Sprintf("left_out=%d ", missing); !strings.Contains(log.String(), want) {
			t.Errorf("%s: the log does not contain %q:\n%s", test.policy, want, &log)
		}
	}
}
