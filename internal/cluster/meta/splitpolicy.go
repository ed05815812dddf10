package meta

import (
	"math/bits"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file decides when and at which slot a partition is split automatically. Decisions 0069 and 0161
// give the reasons.

// SplitRules are the settings of automatic splits. The zero value splits nothing.
type SplitRules struct {
	// Auto allows splits for balance, size and load.
	Auto bool
	// Bytes and PerSecond are the size and the requests from which a partition is split; 0: never.
	Bytes, PerSecond int64
	// PerNode is a minimum of partitions for each node. Partitions are split until it is reached, even if their
	// requests would then use several partitions.
	PerNode int
	// SpreadLeaders is set if the operator wants the leaders on different nodes. Only then does a split for load help
	// a cluster in which every node stores every partition.
	SpreadLeaders bool
}

// Usage is what the nodes have measured about a partition.
type Usage struct {
	// Bytes is the partition's size. Slots is a sample of its slots in which each element represents an equal share of
	// those bytes. The leader measures Slots only when a split depends on it.
	Bytes int64    `json:"bytes,omitempty"`
	Slots []uint16 `json:"slots,omitempty"`
	// Shared lists the elements of Slots that represent huge collections, which a split normally does not copy.
	Shared []uint16 `json:"shared,omitempty"`
	// Capacity is the number of bytes that the partition's table can address. Zero means unknown.
	Capacity int64 `json:"capacity,omitempty"`
	// FreeBytes is the number of bytes that each replica's node can copy within its memory limit.
	FreeBytes int64 `json:"room"`
	// SpareBytes is the memory that each replica's node has left in its budget, regardless of the limit.
	SpareBytes int64 `json:"spare,omitempty"`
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
	Unobserved                  // its requests or the sizes of its slots are not known yet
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
	// capacityShare is the fraction of its table's capacity at which a partition is always split. It is low because
	// the large collections of both halves keep sharing one heap until the node restarts.
	capacityShare = 4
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
	case v.Reason != ForLoad && u.Bytes > 0 && len(u.Slots) == 0:
		v.Obstacle = Unobserved
	default:
		v.At, v.Obstacle = u.border(last, width, v.Reason == ForSize && !c.tooWide(width))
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

// spreadsData reports whether the cluster has more nodes than replicas. Otherwise every node stores all data,
// however it is partitioned.
func (c *splitPolicy) spreadsData() bool { return c.nodes > c.replicas }

// tooWide reports whether partitions with so many slots are too few to spread evenly over the nodes. Every
// partition of that width is halved, so the partitions stay equal.
func (c *splitPolicy) tooWide(width int) bool {
	if !c.spreadsData() {
		return false
	}
	wanted := max(c.nodes, (replicasPerNode*c.nodes+c.replicas-1)/c.replicas)
	return (width-1)*wanted >= ring.Slots // the widths of equal partitions differ by one
}

// tooLarge reports whether a partition should be split for its size. It returns false if nearly all bytes would stay
// in one half, for example because of a huge key or a hash tag. Until that is known, it returns true.
func (c *splitPolicy) tooLarge(middle uint16, u *Usage) bool {
	aboveSetting := c.spreadsData() && c.Bytes > 0 && u.Bytes >= c.Bytes
	nearCapacity := u.Capacity > 0 && u.Bytes >= u.Capacity/capacityShare
	helps := len(u.Slots) == 0 || divided(countFrom(u.Slots, middle), int64(len(u.Slots)))
	return (aboveSetting || nearCapacity) && helps
}

// tooHot reports whether a partition has been busy for a minute, and another node could take a part of
// its requests: it has more than one node's share of them, and they are not for one key.
func (c *splitPolicy) tooHot(u *Usage) bool {
	if !c.spreadsData() && !c.SpreadLeaders {
		return false
	}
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
	case !u.Observed && (u.Bytes > 0 || u.Minute.All > 0):
		return Unobserved
	}
	return NoObstacle
}

// border returns the slot at which to split. That is the middle slot, unless the nodes lack the memory to copy half
// of the data. In that case it splits off the largest power of two of slots that fits, so that repeated splits
// produce equal partitions.
func (u *Usage) border(last uint16, width int, onlyForSize bool) (uint16, SplitObstacle) {
	half := (width + 1) / 2
	if width%narrowest == 0 && !onlyForSize {
		half = floorPowerOfTwo(half) // halving the remainder of such a split would produce odd sizes
	}
	for moving := half; moving >= narrowest; moving = floorPowerOfTwo(moving - 1) {
		at := last + 1 - uint16(moving)
		bytes := u.Bytes * int64(moving) / int64(width)
		var shared int64
		if samples := int64(len(u.Slots)); samples > 0 {
			bytes = u.Bytes * min(countFrom(u.Slots, at)+1, samples) / samples // rounded up
			shared = u.Bytes * countFrom(u.Shared, at) / samples
		}
		// A replica that lags has to copy the huge collections too, so its budget must be able to hold them.
		if withMargin(bytes) > u.SpareBytes {
			shared = 0
		}
		switch {
		case withMargin(bytes-shared) > u.FreeBytes:
		case moving < half && bytes < u.FreeBytes/4:
			return 0, NoMemory // only a few small keys would move, which does not help
		default:
			return at, NoObstacle
		}
	}
	return 0, NoMemory
}

// withMargin adds a quarter to a size, because the size is an estimate.
func withMargin(bytes int64) int64 { return bytes + bytes/4 }

func floorPowerOfTwo(n int) int { return 1 << (bits.Len(uint(n)) - 1) }

// countFrom counts the slots that are at least at.
func countFrom(slots []uint16, at uint16) (count int64) {
	for _, slot := range slots {
		if slot >= at {
			count++
		}
	}
	return count
}
