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

// A sample is an unbiased selection of this node's keys, from which the evictor chooses its
// victims.
//
// It covers the same window of the hash space in every partition, and ranks all of the keys
// together. As a result, a partition with many old keys loses many of them, while a partition with
// only new keys is left alone. Each window starts where the previous one ended.
type sample struct {
	window      store.Window
	candidates  []Victim // in eviction order
	keys        []byte   // backing storage for the candidates' keys
	ledFraction float64  // fraction of the data that this node leads
}

// A Victim is a key that has been selected for eviction. It is deleted only if it still has the
// given version.
type Victim struct {
	Partition int
	Key       []byte
	Version   uint64

	bytes int64
	rank  float64 // lower ranks are evicted first
	// evictable reports whether this node can evict the key. It is false, and Key is nil, if
	// another node leads the partition or there was no space left to store the key.
	evictable bool
}

const (
	minSample         = 256
	maxVictims        = 1024    // per round
	samplesPerVictim  = 8       // candidates sampled for each victim
	maxSampleKeyBytes = 4 << 20 // total size of the candidates' keys
	// These are the numbers of rounds that a leader skips when other leaders have better
	// candidates: yieldLargeRounds if its own candidate is large, and yieldNewRounds if its
	// candidates are all in the worse half. See choose.
	yieldLargeRounds = 3
	yieldNewRounds   = 30
)

// refill takes a new sample that is large enough to evict need bytes. It returns false if the
// partitions do not contain any key that the policy allows to be evicted.
func (s *sample) refill(policy *evictionPolicy, sources []Source, need, now int64) bool {
	var entries, eligible int
	var data, led int64
	for _, p := range sources {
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
	s.ledFraction = float64(led) / float64(max(data, 1))
	// Estimate the number of victims from the average entry size, and size the window as the
	// fraction of eligible keys to sample.
	victims := min(need/max(data/int64(entries), 1), maxVictims)
	s.window = s.window.Next(float64(minSample+samplesPerVictim*victims) / float64(eligible))
	clear(s.candidates)
	s.candidates = s.candidates[:0]
	s.keys = s.keys[:0]
	best := math.Inf(1)
	for _, p := range sources {
		p.Table.Sample(s.window, policy.volatile, func(c *store.Candidate) {
			victim := Victim{Partition: p.Number, Version: c.Version, bytes: c.Bytes,
				rank: policy.rank(c, p.Index, now)}
			switch {
			case p.Protects(c.Key):
				return
			case database.IsStaging(c.Key): // a temporary key that is in use or expires soon
				return
			// Keys that another leader must evict are ranked too, so that choose can tell whether
			// that leader has better candidates.
			case !p.Leads:
			case len(s.keys)+len(c.Key) <= maxSampleKeyBytes:
				s.keys = append(s.keys, c.Key...)
				victim.evictable = true
				victim.Key = s.keys[len(s.keys)-len(c.Key):]
			case victim.rank < best: // the buffer is full, so copy only the best keys so far
				victim.evictable = true
				victim.Key = bytes.Clone(c.Key)
			}
			if victim.evictable {
				best = min(best, victim.rank)
			}
			s.candidates = append(s.candidates, victim)
		})
	}
	slices.SortFunc(s.candidates, func(a, b Victim) int { return cmp.Compare(a.rank, b.rank) })
	return true
}

// eligible returns the number of entries in a table that the policy allows to be evicted.
func (p *evictionPolicy) eligible(st *store.Stats) int {
	if p.volatile {
		return st.Expiring
	}
	return st.Entries
}

// rank returns a candidate's position in the eviction order. Lower ranks are evicted first, and
// expired keys come before all others. index is the newest version in the candidate's partition.
func (p *evictionPolicy) rank(c *store.Candidate, index uint64, now int64) float64 {
	switch {
	case command.Expired(c.ExpireAt, now):
		return math.Inf(-1)
	case p.order == "random":
		return rand.Float64()
	case p.order == "ttl":
		return float64(c.ExpireAt)
	}
	// LRU and LFU evict the oldest generation first. Generations are the coarse clock with which
	// the store tracks accesses, and a key's age is the number of generations since it was last
	// used. Within a generation, the key that was written earliest goes first. After a restart,
	// that is the only order that is known.
	//
	// A key's version is the log index of its last write, so written is below 1 and only breaks
	// ties. For example, at index 999, a key of age 3 and version 250 ranks -2.75, and is evicted
	// before a key of age 2 and version 100, which ranks -1.9.
	written := float64(c.Version) / float64(max(index, c.Version)+1)
	return written - float64(c.Age)
}

// choose returns the lowest-ranked candidates in the partitions that this node leads. need is the
// shortage in bytes, and limit is the memory limit. The other leaders see the same shortage, so
// choose covers only this node's share of it. For example, a node that leads a third of its data
// evicts 1 MiB of a 3 MiB shortage, and the other leaders' deletions free the rest.
//
// choose may return nothing in order to let leaders with better candidates go first. idle is the
// number of consecutive rounds in which it has done so without the shortage being resolved. Once
// idle is large enough, this node stops yielding.
func (s *sample) choose(need, limit int64, idle int) (victims []Victim) {
	// Consider only the better half at first, so that a leader with only new keys does not evict
	// them while other leaders still have old ones.
	considered := (len(s.candidates) + 1) / 2
	if idle >= yieldNewRounds {
		considered = len(s.candidates)
	}
	// Evict at most a quarter of the sample, so that the victims remain among the lowest-ranked
	// keys.
	maxCount := min(max(len(s.candidates)/4, 1), maxVictims)
	// The other leaders' deletions arrive a round late, so a large round would evict too much.
	if s.ledFraction < 1 && limit > 0 {
		need = min(need, max(limit/48, need/4))
	}
	need = int64(math.Ceil(float64(need) * s.ledFraction))
	for i := 0; i < considered && need > 0 && len(victims) < maxCount; i++ {
		c := &s.candidates[i]
		if !c.evictable {
			continue
		}
		// A single large key can resolve the shortage for everyone, so yield to the leader that has
		// the best candidate.
		if c.bytes > limit/64 && limit > 0 && !s.candidates[0].evictable && idle < yieldLargeRounds {
			break
		}
		victims = append(victims, *c)
		need -= c.bytes
	}
	return victims
}
