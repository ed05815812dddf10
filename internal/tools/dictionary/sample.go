package dictionary

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// SampleBytes is the recommended sample size limit, about 200 times the size of a dictionary.
	SampleBytes = 12 << 20

	maxGroups      = 1000
	maxPrefixBytes = 40

	// Entries larger than maxEntryBytes are not sampled, because they consist mostly of a single
	// value that is too long to be compressed.
	maxEntryBytes = compression.MaxValueBytes + 64<<10
)

// A Sample is a uniform random sample of snapshot entries, along with exact totals for all entries
// seen. It is the input for training a compression dictionary. An entry holds either a whole value
// (store.Whole) or one part of a large collection (store.FirstPart, followed by store.NextPart).
//
// Each entry draws a random number and is kept if that number is below the sampling probability,
// which starts at 1. Whenever the sample exceeds its size limit, the probability is lowered by a
// tenth and the entries that no longer qualify are discarded. The sample stays uniform because
// early and late entries are all held to the same final threshold.
//
// A Sample is deterministic: the same entries in the same order produce the same sample. It is not
// safe for concurrent use.
type Sample struct {
	random      *rand.Rand
	probability float64
	entries     []sampled // in order of arrival
	bytes       int       // memory used by entries
	limit       int
	groups      map[groupName]*totals
	bytesRead   atomic.Int64
}

type sampled struct {
	store.Entry
	group groupName
	draw  float64 // the entry is kept while draw < probability
}

func (e *sampled) memory() int { return int(unsafe.Sizeof(*e)) + len(e.Key) + len(e.Value) }

// A groupName identifies the keys that have the same type and prefix. The empty prefix stands for all other keys.
type groupName struct {
	kind   uint8
	prefix string
}

type totals struct {
	keys      int64
	bytes     int64 // total weight of entries eligible for sampling
	oversized int64 // total weight of entries too large to sample
}

// weight returns a size that is roughly proportional to the entry's uncompressed memory use.
func weight(e *store.Entry) int64 {
	const overhead = 24
	return int64(overhead + len(e.Key) + len(e.Value))
}

// NewSample returns an empty sample that holds at most limit bytes.
func NewSample(limit int) *Sample {
	s := &Sample{random: rand.New(rand.NewPCG(1, 1)), limit: limit}
	s.reset()
	return s
}

func (s *Sample) reset() {
	s.probability = 1
	s.entries = nil
	s.bytes = 0
	s.groups = map[groupName]*totals{}
}

// add counts a snapshot entry and may add a copy of it to the sample. The parts of a collection
// must be added consecutively.
func (s *Sample) add(e *store.Entry) {
	// Skip the hidden keys that hold search index definitions rather than user data.
	if database.IsIndexKey(e.Key) {
		return
	}
	name := s.groupOf(e)
	group := s.groups[name]
	// A large collection spans several entries. Count its key only for the first.
	if e.Part != store.NextPart {
		group.keys++
	}
	if len(e.Value) > maxEntryBytes {
		group.oversized += weight(e)
		return
	}
	group.bytes += weight(e)
	draw := s.random.Float64()
	if draw >= s.probability {
		return
	}
	kept := sampled{Entry: *e, group: name, draw: draw}
	kept.Key = bytes.Clone(e.Key)
	kept.Value = bytes.Clone(e.Value)
	s.entries = append(s.entries, kept)
	s.bytes += kept.memory()
	for s.bytes > s.limit {
		s.probability *= 0.9
		s.entries = slices.DeleteFunc(s.entries, func(e sampled) bool {
			if e.draw < s.probability {
				return false
			}
			s.bytes -= e.memory()
			return true
		})
	}
}

// groupOf returns the group that e belongs to, creating it if necessary. A key's prefix extends
// through its first separator, so the prefix of "user:42:cart" is "user:".
func (s *Sample) groupOf(e *store.Entry) groupName {
	// Strip the database number from the stored key.
	_, key := database.Split(e.Key)
	key = key[:min(len(key), maxPrefixBytes)]
	if end := bytes.IndexAny(key, keystats.DefaultSeparators); end >= 0 {
		key = key[:end+1]
	} else if e.Part == store.Whole {
		key = nil // only large collections get their own group
	}
	name := groupName{e.Kind, string(key)}
	if s.groups[name] == nil && len(s.groups) >= maxGroups {
		name.prefix = ""
	}
	if s.groups[name] == nil {
		s.groups[name] = new(totals)
	}
	return name
}

// appendValues appends the values in an entry that a table would try to compress.
func appendValues(values [][]byte, e *store.Entry) ([][]byte, error) {
	add := func(value []byte) {
		if compression.Eligible(len(value)) {
			values = append(values, value)
		}
	}
	if e.Part == store.Whole {
		// Skip Bloom filters and HyperLogLogs, which are strings that start with "HYLL".
		if e.Kind != store.KindBloom && !bytes.HasPrefix(e.Value, []byte("HYLL")) {
			add(e.Value)
		}
		return values, nil
	}
	_, err := store.EachInPart(e.Kind, e.Value, func(element store.Element, side bool) bool {
		// side is true for a stream's metadata, as opposed to its entries.
		if !side {
			add(element.Value)
		}
		return true
	})
	return values, err
}
