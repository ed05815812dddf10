package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// sampleBatch is the number of keys that are requested in one pipeline.
const sampleBatch = 200

// sample loads up to size random keys from the Redis server into a local VegaDB table. From them,
// it extrapolates the memory that VegaDB will need and the time that copying all keys will take.
func (s *survey) sample(ctx context.Context, size int) error {
	r := &s.report
	if r.Keys <= 0 {
		return nil
	}
	if _, err := s.c.Do("SELECT", strconv.Itoa(s.largestDB)); err != nil {
		return err
	}
	m := &measurement{
		applier: command.NewApplier(types.Table()),
		table:   store.New(store.Options{}),
		seen:    map[string]bool{},
		types:   map[string]*Type{},
	}
	defer m.table.Close()
	emptyBytes := m.table.Bytes()
	start := time.Now()
	for tries := 0; tries < size && ctx.Err() == nil; tries += sampleBatch {
		keys, err := s.c.RandomKeys(min(sampleBatch, size-tries), m.seen)
		if err != nil {
			return err
		}
		if err := s.fetchSample(keys, m); err != nil {
			return err
		}
	}
	r.Sampled = len(m.seen)
	if r.Sampled == 0 {
		return ctx.Err()
	}
	for _, t := range m.types {
		r.Types = append(r.Types, *t)
	}
	slices.SortFunc(r.Types, func(a, b Type) int {
		return cmp.Or(b.Keys-a.Keys, cmp.Compare(a.Name+a.Encoding, b.Name+b.Encoding))
	})
	scale := float64(r.Keys) / float64(r.Sampled)
	r.Needed = int64(float64(m.table.Bytes()-emptyBytes) * scale)
	r.Copying = time.Duration(float64(time.Since(start)) * scale / copySpeedup)
	return ctx.Err()
}

// copySpeedup is the factor by which a migration's initial copy is faster than sampling, which
// requests each key individually. It was measured with 100-byte strings.
const copySpeedup = 4

// fetchSample fetches the type, encoding, TTL and value of each key, and adds them to m.
func (s *survey) fetchSample(keys []string, m *measurement) error {
	for _, key := range keys {
		s.c.Send("TYPE", key)
		s.c.Send("OBJECT", "ENCODING", key)
		s.c.Send("PTTL", key)
		s.c.Send("DUMP", key)
	}
	for _, key := range keys {
		replies, err := s.c.AwaitReplies(4)
		if err != nil {
			return err
		}
		if payload := replies[3]; !payload.Null { // otherwise the key has expired
			m.add(key, string(replies[0].Bulk), string(replies[1].Bulk), replies[2].N, payload.Bulk)
		}
	}
	return nil
}

// A measurement holds the sampled keys in a table, so that their memory usage can be measured.
type measurement struct {
	table   *store.Table
	applier *command.Applier
	index   uint64
	seen    map[string]bool
	types   map[string]*Type
}

// add counts a key in the statistics for its type, and stores it in the table by applying a RESTORE
// command.
func (m *measurement) add(key, kind, encoding string, ttl int64, payload []byte) {
	t := m.types[kind+encoding]
	if t == nil {
		t = &Type{Name: kind, Encoding: encoding}
		m.types[kind+encoding] = t
	}
	t.Keys++
	if len(payload) > t.Largest {
		t.Largest = len(payload)
		t.LargestKey = key
	}
	entry := command.AppendCall(command.Begin(nil), resp.Args("restore", key, fmt.Sprint(max(ttl, 0)), string(payload)))
	m.index++
	command.SetVersion(entry, clusterversion.Newest)
	command.SetTimestamp(entry, time.Now().UnixMilli())
	// Values from an unknown module cannot be stored. Ignore the failure, since the report lists
	// the module separately.
	_ = m.applier.Apply(m.table, m.index, entry, command.SinkFunc(func(int, *command.Result) {}))
}
