package meta

import "math/big"

// This file marks partitions that should not be split because many of their requests use keys in
// both halves. After a split, which cannot be undone, those requests would span two partitions and
// need two-phase commit. The marks are stored in the replicated state, so that a partition is not
// split merely because its clients pause for a while or because all nodes restarted and lost their
// counters.

// crossedSetting names the setting that stores the marks, as a hexadecimal bitmap with one bit per
// partition. Only the controller modifies it.
const crossedSetting = "crossed-partitions"

const (
	// markThreshold is the minimum number of requests per minute that must use both halves for a
	// partition to be marked.
	markThreshold = 100
	// unmarkThreshold is the minimum number of requests per minute needed to clear a mark. Only a
	// small share of them may use both halves.
	unmarkThreshold = 1000
)

// marks returns the bitmap in the given setting, in which bit i is set if partition i is marked.
func (s *State) marks(setting string) *big.Int {
	if bits, ok := new(big.Int).SetString(s.Setting(setting), 16); ok {
		return bits
	}
	return new(big.Int)
}

// proposeMarks proposes to store a bitmap in the given setting, unless it is already there.
func (p *planner) proposeMarks(setting string, marks *big.Int) {
	if marks.Cmp(p.s.marks(setting)) != 0 {
		p.propose(&SetSetting{Key: setting, Value: marks.Text(16)})
	}
}

// planCrossedMarks proposes an update to crossedSetting if the requests of the last minute set or
// clear any mark. A request crosses if it has keys in both halves of the partition's slot range. A
// mark is set when at least 40% of the requests cross (crossPartitionPercent), and cleared when
// fewer than 20% do. The gap prevents marks from flapping.
//
// For example, out of 1,000 requests, 400 crossing requests set the mark, 199 clear it, and 300
// leave it as it is. A partition with only 50 requests keeps its mark either way, because that is
// too little evidence.
func (p *planner) planCrossedMarks() {
	marks := p.s.marks(crossedSetting)
	for i, u := range p.v.Usage {
		switch r := u.Minute; {
		case r.CrossPartition >= markThreshold && r.crosses(crossPartitionPercent):
			marks.SetBit(marks, i, 1)
		case r.All >= unmarkThreshold && !r.crosses(crossPartitionPercent/2):
			marks.SetBit(marks, i, 0)
		}
	}
	p.proposeMarks(crossedSetting, marks)
}
