package memory

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// sample is a fair sample of the keys on this node, from which the evictor chooses. It has the same
// window of the hash space in each partition. So a partition with old keys loses many, and one with only
// new keys none. Each sample continues where the last one has ended.
type sample struct {
	window     store.Window
	candidates []Victim // in the order of eviction
	keys       []byte   // memory of their keys
	led        float64  // the share of the data that this node leads
}

// Victim is a key that may be deleted if it still has this version.
type Victim struct {
	Partition int
	Key       []byte
	Version   uint64

	bytes int64
	rank  float64 // the lowest is evicted first
	own   bool    // false: another node leads the partition, or the key is too long to keep; Key is nil
}

const (
	minSample         = 256
	maxVictims        = 1024    // of one round
	perVictim         = 8       // candidates in a sample
	maxSampleKeyBytes = 4 << 20 // of the candidates
	// A leader skips some rounds if other leaders have better candidates: see choose.
	yieldLargeRounds = 3
	yieldNewRounds   = 30
)

// refill replaces the sample by one from which need bytes can be evicted. It returns false if the policy
// allows no key of these partitions.
func (s *sample) refill(policy *evictionPolicy, from []Source, need, now int64) bool {
	var entries, eligible int
	var data, led int64
	for _, p := range from {
		st := p.Table.Stats()
		entries += st.Entries
		eligible += policy.eligible(&st)
		data += st.Data
		if p.Leads {
			led += st.Data
		}
	}
	if eligible == 0 {
		return false
	}
	s.led = float64(led) / float64(max(data, 1))
	victims := min(need/max(data/int64(entries), 1), maxVictims)
	s.window = s.window.Next(float64(minSample+perVictim*victims) / float64(eligible))
	clear(s.candidates)
	s.candidates = s.candidates[:0]
	s.keys = s.keys[:0]
	best := math.Inf(1)
	for _, p := range from {
		p.Table.Sample(s.window, policy.volatile, func(c *store.Candidate) {
			add := Victim{Partition: p.Number, Version: c.Version, bytes: c.Bytes, rank: policy.rank(c, p.Index, now)}
			switch {
			case p.Protects(c.Key):
				return
			case database.IsStaging(c.Key): // its client is still writing it, or it expires soon
				return
			case !p.Leads:
			case len(s.keys)+len(c.Key) <= maxSampleKeyBytes:
				s.keys = append(s.keys, c.Key...)
				add.own = true
				add.Key = s.keys[len(s.keys)-len(c.Key):]
			case add.rank < best: // of many long keys, only the best ones so far
				add.own = true
				add.Key = bytes.Clone(c.Key)
			}
			if add.own {
				best = min(best, add.rank)
			}
			s.candidates = append(s.candidates, add)
		})
	}
	slices.SortFunc(s.candidates, func(a, b Victim) int { return cmp.Compare(a.rank, b.rank) })
	return true
}

// eligible returns the number of entries of a table that may be evicted.
func (p *evictionPolicy) eligible(st *store.Stats) int {
	if p.volatile {
		return st.Expiring
	}
	return st.Entries
}

// rank orders the candidates. index is the newest version in the candidate's partition.
func (p *evictionPolicy) rank(c *store.Candidate, index uint64, now int64) float64 {
	switch {
	case command.Expired(c.ExpireAt, now):
		return math.Inf(-1)
	case p.order == "random":
		return rand.Float64()
	case p.order == "ttl":
		return float64(c.ExpireAt)
	}
	// Within a generation, the earliest write goes first. After a restart, only this order is known.
	written := float64(c.Version) / float64(max(index, c.Version)+1)
	return written - float64(c.Age)
}

// choose returns the first candidates that this node leads, up to its share of need bytes, because
// the other leaders see the same shortage. idle is the number of rounds in which the other leaders
// have not ended the shortage.
func (s *sample) choose(need, limit int64, idle int) (victims []Victim) {
	// A leader with only new keys does not evict them while other leaders have old keys.
	considered := (len(s.candidates) + 1) / 2
	if idle >= yieldNewRounds {
		considered = len(s.candidates)
	}
	maxCount := min(max(len(s.candidates)/4, 1), maxVictims)
	if s.led < 1 && limit > 0 { // the others' deletions arrive a round late, so large rounds overshoot
		need = min(need, max(limit/48, need/4))
	}
	need = int64(math.Ceil(float64(need) * s.led))
	for i := 0; i < considered && need > 0 && len(victims) < maxCount; i++ {
		c := &s.candidates[i]
		if !c.own {
			continue
		}
		// One large key is enough for all leaders, so the leader of the first candidate goes first.
		if c.bytes > limit/64 && limit > 0 && !s.candidates[0].own && idle < yieldLargeRounds {
			break
		}
		victims = append(victims, *c)
		need -= c.bytes
	}
	return victims
}
