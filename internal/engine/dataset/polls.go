package dataset

import (
	"hash/maphash"
	"sync"
)

// maxPolls is the number of polls per generation. It limits each generation to about 1 MiB.
const maxPolls = 1 << 15

// polls implements command.Polls. It records, in the leader's memory, when each stream consumer
// last called XREADGROUP without finding anything, so that these calls need not be written to the
// log.
//
// The times are indexed by a hash of the key, group and consumer name. To bound memory use, they
// are kept in two generations: when the newer generation is full, the older one is discarded.
type polls struct {
	data *Dataset
	seed maphash.Seed

	mu            sync.Mutex // guards the following fields
	newer, older  map[uint64]int64
	newerSince    int64 // when the newer generation was started
	completeSince int64 // every poll after this time is still recorded
}

func (p *polls) hash(key, group, consumer []byte) uint64 {
	return maphash.Comparable(p.seed, [...]uint64{
		maphash.Bytes(p.seed, key), maphash.Bytes(p.seed, group), maphash.Bytes(p.seed, consumer),
	})
}

// Record implements command.Polls. It records a poll at time now.
func (p *polls) Record(key, group, consumer []byte, now int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.newer == nil || len(p.newer) == maxPolls {
		if p.older != nil {
			// The older generation is about to be discarded, along with the polls from before
			// newerSince.
			p.completeSince = p.newerSince
		}
		p.older = p.newer
		p.newer = map[uint64]int64{}
		p.newerSince = now
	}
	p.newer[p.hash(key, group, consumer)] = now
}

// Latest implements command.Polls. It returns the time of the consumer's last recorded poll, or 0
// if there is none.
func (p *polls) Latest(key, group, consumer []byte) int64 {
	hash := p.hash(key, group, consumer)
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(p.newer[hash], p.older[hash])
}

// CompleteSince implements command.Polls. It returns the time after which every poll of key is
// known. Earlier polls may have been discarded, or handled by a previous leader.
func (p *polls) CompleteSince(key []byte, now int64) (since int64) {
	if partition := p.data.Partition(key); !partition.IsStandalone() {
		since = now - partition.LedForMs()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(since, p.completeSince)
}
