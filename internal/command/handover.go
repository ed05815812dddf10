package command

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file supports Spec.Pushes and Spec.Keeps, the parts of a command's definition that describe
// how it affects clients that are blocked on its keys, as in BLPOP.
//
// Redis serves a blocked client before it executes the pusher's next command. In VegaDB, the
// blocked client fetches its element with a separate request, so in RPUSH q x followed by DEL q,
// the DEL has to wait until that has happened; see request.RecentPushes.
//
// A Keeps function avoids that wait when it is unnecessary. Given a write's arguments, it returns
// the greatest length that a key can have without losing any element to the write. For example,
// LTRIM q 0 9 keeps ten elements, so it need not wait if q holds ten or fewer. A result of 0 is
// always safe.

// PushKind identifies the kind of queue through which a write can pass work to another client; see
// Spec.Pushes.
type PushKind uint8

// These are the possible values of PushKind.
const (
	NoPush PushKind = iota
	ListPush
	SortedSetPush
	StreamPush
	PushKinds // the number of kinds
)

// KeepsAll implements Spec.Keeps for writes that never remove an element, such as XACK.
func KeepsAll([][]byte) int64 { return math.MaxInt64 }

// KeepsRange implements Spec.Keeps for LTRIM key start stop. For example, the ranges 0 9 and -10 -1
// both keep ten elements.
func KeepsRange(args [][]byte) int64 {
	start, _ := resp.ParseInt(args[2]) // the command itself reports invalid numbers
	stop, _ := resp.ParseInt(args[3])
	switch {
	case start == 0 && stop >= 0:
		return stop + 1
	case start < 0 && stop == -1:
		return -start
	}
	return 0
}

// KeepsOutsideRange implements Spec.Keeps for ZREMRANGEBYRANK key start stop. For example, the
// ranges 10 -1 and 0 -11 both keep ten elements.
func KeepsOutsideRange(args [][]byte) int64 {
	start, _ := resp.ParseInt(args[2]) // the command itself reports invalid numbers
	stop, _ := resp.ParseInt(args[3])
	// A positive start spares that many elements at the front, and a negative stop spares -stop-1
	// at the back.
	return max(start, -stop-1, 0)
}

// KeepsNothing is equivalent to leaving Spec.Keeps unset. A command needs it only to override a
// function that it would otherwise inherit through Spec.Like.
func KeepsNothing([][]byte) int64 { return 0 }

// KeepsIfTTL returns a Spec.Keeps function for commands such as EXPIRE. If the requested time to
// live is at least minTTL, the key will outlive the clients' wait for its elements, so the command
// is treated as keeping all of them. minTTL is in the command's own unit: 1 for EXPIRE and 1000 for
// PEXPIRE both mean one second.
func KeepsIfTTL(minTTL int64) func(args [][]byte) int64 {
	return func(args [][]byte) int64 {
		if ttl, _ := resp.ParseInt(args[2]); ttl >= minTTL {
			return math.MaxInt64
		}
		return 0
	}
}
