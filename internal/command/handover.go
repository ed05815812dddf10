package command

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// PushKind is the kind of queue through which a write can hand work to another client: see Spec.Pushes.
type PushKind uint8

// The values of PushKind.
const (
	NoPush PushKind = iota
	ListPush
	SortedSetPush
	StreamPush
	PushKinds // their number
)

// KeepsAll is Spec.Keeps for a write that removes no element, such as XACK.
func KeepsAll([][]byte) int64 { return math.MaxInt64 }

// KeepsRange is Spec.Keeps for LTRIM key start stop. Both 0 9 and -10 -1 keep ten elements.
func KeepsRange(args [][]byte) int64 {
	start, _ := resp.ParseInt(args[2]) // the command reports an error
	stop, _ := resp.ParseInt(args[3])
	switch {
	case start == 0 && stop >= 0:
		return stop + 1
	case start < 0 && stop == -1:
		return -start
	}
	return 0
}

// KeepsOutsideRange is Spec.Keeps for ZREMRANGEBYRANK key start stop. Both 10 -1 and 0 -11 keep ten elements.
func KeepsOutsideRange(args [][]byte) int64 {
	start, _ := resp.ParseInt(args[2]) // the command reports an error
	stop, _ := resp.ParseInt(args[3])
	return max(start, -stop-1, 0)
}

// KeepsNothing is the default of Spec.Keeps. A command needs it only to differ from the one that it is Like.
func KeepsNothing([][]byte) int64 { return 0 }

// KeepsIfTTL returns Spec.Keeps for a command such as EXPIRE. A key whose time to live is at least least stays
// long enough for the clients that are blocked on it.
func KeepsIfTTL(least int64) func(args [][]byte) int64 {
	return func(args [][]byte) int64 {
		if ttl, _ := resp.ParseInt(args[2]); ttl >= least {
			return math.MaxInt64
		}
		return 0
	}
}
