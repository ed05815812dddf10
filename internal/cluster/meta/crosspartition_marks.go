package meta

import "math/big"

// A split cannot be undone. So the cluster marks the partitions in which many requests use keys of both halves,
// because after a split those requests would need the coordinator. The mark is replicated. So such a partition
// is not split just because its clients pause for a while, or because all nodes have restarted and lost their
// counters.

// crossedSetting has a bit for each such partition, in hexadecimal. Only the controller changes it.
const crossedSetting = "crossed-partitions"

const (
	// markFrom is the number of cross-partition requests in a minute from which a partition is marked.
	markFrom = 100
	// unmarkFrom is the number of requests in a minute that can remove the mark, if few of them cross.
	unmarkFrom = 1000
)

func (s *State) crossed() *big.Int {
	if bits, ok := new(big.Int).SetString(s.Setting(crossedSetting), 16); ok {
		return bits
	}
	return new(big.Int)
}

// planCrossedMarks brings crossedSetting up to date with the usage.
func (p *planner) planCrossedMarks() {
	before := p.s.crossed()
	marks := new(big.Int).Set(before)
	for i, u := range p.v.Usage {
		switch r := u.Minute; {
		case r.CrossPartition >= markFrom && r.cross(crossPartitionPercent):
			marks.SetBit(marks, i, 1)
		case r.All >= unmarkFrom && !r.cross(crossPartitionPercent/2):
			marks.SetBit(marks, i, 0)
		}
	}
	if marks.Cmp(before) != 0 {
		p.propose(&SetSetting{Key: crossedSetting, Value: marks.Text(16)})
	}
}
