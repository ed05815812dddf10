package meta

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// This file decides when and at which slot a partition is split automatically. docs/decisions/0069 has the
// reasons.

// SplitRules are the settings of automatic splits. The zero value splits nothing.
type SplitRules struct {
	// Auto allows splits for balance, size and load.
	Auto bool
	// Bytes and PerSecond are the size and the requests from which a partition is split; 0: never.
	Bytes, PerSecond int64
	// PerNode is a minimum of partitions for each node. Partitions are split until it is reached, even if their
	// requests would then use several partitions.
	PerNode int
}

// Usage is what the nodes have measured about a partition.
type Usage struct {
	// Bytes is its size, and Slots are those of some of its keys, chosen at random.
	Bytes int64    `json:"bytes,omitempty"`
	Slots []uint16 `json:"slots,omitempty"`
	// FreeBytes is the number of bytes that each replica's node can copy within its memory limit.
	FreeBytes int64 `json:"room"`
	// Observed is set if its leader has counted requests for long enough.
	Observed bool `json:"observed,omitempty"`
	// Recent are the requests of the last seconds, and Minute those of the last minute.
	Recent Requests `json:"recent,omitzero"`
	Minute Requests `json:"minute,omitzero"`
}

// Requests counts the requests to a partition in some time.
type Requests struct {
	All            int64 `json:"all"`
	PerSecond      int64 `json:"per_second"`
	Upper          int64 `json:"upper"`    // with keys only from its middle slot on
	CrossPartition int64 `json:"crossing"` // with keys in both halves
}

// Add adds the requests that another node has counted.
func (r *Requests) Add(o Requests) {
	*r = Requests{r.All + o.All, r.PerSecond + o.PerSecond, r.Upper + o.Upper, r.CrossPartition + o.CrossPartition}
}

// cross reports whether at least a percentage of the requests has keys in both halves.
func (r Requests) cross(percent int64) bool {
	return r.CrossPartition > 0 && 100*r.CrossPartition >= percent*r.All
}

// SplitReason is the reason why a partition should be split.
type SplitReason string

// The reasons, the most urgent first.
const (
	ForSize    SplitReason = "size"
	ForSetting SplitReason = "partitions-per-node"
	ForBalance SplitReason = "balance"
	ForLoad    SplitReason = "load"
)

// SplitObstacle is what keeps a partition from being split now, although there is a SplitReason.
type SplitObstacle uint8

// The obstacles.
const (
	NoObstacle    SplitObstacle = iota
	Unobserved                  // its requests are not known yet
	RequestsCross               // too many of its requests would need the coordinator
	NoMemory                    // a node has no memory for the copy
)

// SplitVerdict is the result of the policy for one partition. Without a Reason, it is not split.
type SplitVerdict struct {
	Reason   SplitReason
	Obstacle SplitObstacle
	At       uint16 // the first slot of the new partition, if there is no obstacle
}

// Due reports whether the partition will be split, unless new measurements prevent it.
func (v SplitVerdict) Due() bool {
	return v.Reason != "" && (v.Obstacle == NoObstacle || v.Obstacle == Unobserved)
}

const (
	// replicasPerNode keeps each node between 0.8 and 1.25 times the mean of the data: the placement gives
	// a node its share of equal replicas, rounded up or down.
	replicasPerNode = 4
	// crossPartitionPercent of the requests prevent a split. It is below 50, because a request with two random
	// keys crosses the middle in half of all cases.
	crossPartitionPercent = 40
	// halfPercent of the keys, or of the requests, must be in the smaller half for a split to help.
	halfPercent = 20
	// narrowest is the fewest slots that an automatic split gives to a partition.
	narrowest = ring.Slots / 1024
)

// splitPolicy has the facts about the whole cluster on which a verdict depends.
type splitPolicy struct {
	SplitRules
	nodes, replicas, partitions int
	perSecond                   int64 // requests to all partitions
	widest                      int   // the most slots of a partition
}

// judge decides about the partition with the slots from first to last. u is nil if nothing is known.
// crossed is its mark in crossedSetting.
func (c *splitPolicy) judge(first, last uint16, u *Usage, crossed bool) SplitVerdict {
	width := int(last) - int(first) + 1
	v := SplitVerdict{Reason: c.reason(first, width, u)}
	optional := v.Reason == ForBalance || v.Reason == ForLoad
	switch {
	case v.Reason == "":
	case optional && crossed:
		v.Obstacle = RequestsCross
	case u == nil:
		v.Obstacle = Unobserved
	case optional && u.obstacle() != NoObstacle:
		v.Obstacle = u.obstacle()
	default:
		v.At, v.Obstacle = u.border(last, width)
	}
	return v
}

func (c *splitPolicy) reason(first uint16, width int, u *Usage) SplitReason {
	switch {
	case width < 2*narrowest:
		return ""
	case c.Auto && u != nil && c.tooLarge(first+uint16(width/2), u):
		return ForSize
	case c.partitions < c.PerNode*c.nodes && width == c.widest:
		return ForSetting
	case c.Auto && c.tooWide(width):
		return ForBalance
	case c.Auto && u != nil && c.tooHot(u):
		return ForLoad
	}
	return ""
}

// tooWide reports whether partitions with so many slots are too few to spread evenly over the nodes. Every
// partition of that width is halved, so the partitions stay equal. If every node has all data, there is nothing
// to balance.
func (c *splitPolicy) tooWide(width int) bool {
	if c.nodes <= c.replicas {
		return false
	}
	wanted := max(c.nodes, (replicasPerNode*c.nodes+c.replicas-1)/c.replicas)
	return (width-1)*wanted >= ring.Slots // the widths of equal partitions differ by one
}

// tooLarge is false for a partition whose keys would stay together, such as those of one hash tag.
func (c *splitPolicy) tooLarge(middle uint16, u *Usage) bool {
	return c.Bytes > 0 && u.Bytes >= c.Bytes && divided(u.keysFrom(middle), int64(len(u.Slots)))
}

// tooHot reports whether a partition has been busy for a minute, and another node could take a part of
// its requests: it has more than one node's share of them, and they are not for one key.
func (c *splitPolicy) tooHot(u *Usage) bool {
	busy := c.PerSecond > 0 && min(u.Recent.PerSecond, u.Minute.PerSecond) >= c.PerSecond
	aboveShare := u.Minute.PerSecond*int64(c.nodes) > c.perSecond*5/4
	return busy && aboveShare && divided(u.Minute.Upper, u.Minute.All)
}

// divided reports whether a split would leave at least halfPercent of all in each half. upper is the share of
// the upper half.
func divided(upper, all int64) bool {
	return all > 0 && 100*min(upper, all-upper) >= halfPercent*all
}

// obstacle returns the reason against a split that is only meant to make the cluster faster. A partition
// that nobody has used needs no observation.
func (u *Usage) obstacle() SplitObstacle {
	switch {
	case u.Recent.cross(crossPartitionPercent) || u.Minute.cross(crossPartitionPercent):
		return RequestsCross
	case !u.Observed && (len(u.Slots) > 0 || u.Minute.All > 0):
		return Unobserved
	}
	return NoObstacle
}

// border returns the middle slot, or a higher one if the nodes lack the memory to copy a half.
func (u *Usage) border(last uint16, width int) (uint16, SplitObstacle) {
	for moving := (width + 1) / 2; moving >= narrowest; moving /= 2 {
		at := last + 1 - uint16(moving)
		bytes := u.Bytes * int64(moving) / int64(width)
		if len(u.Slots) > 0 { // hash tags can put more keys there
			bytes = max(bytes, u.Bytes*u.keysFrom(at)/int64(len(u.Slots)))
		}
		if bytes+bytes/4 <= u.FreeBytes { // the size is an estimate
			return at, NoObstacle
		}
	}
	return 0, NoMemory
}

// keysFrom counts the sampled keys from a slot on.
func (u *Usage) keysFrom(at uint16) (count int64) {
	for _, slot := range u.Slots {
		if slot >= at {
			count++
		}
	}
	return count
}
