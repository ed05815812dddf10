package strings_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The test checks the keyspace events that each command publishes, in order. Every command starts
// from the same state, in which s and n are strings with a TTL, e is a set, and x and f do not
// exist.
//
// The expected events were recorded from Redis 8.8. For COPY and RENAME, Redis publishes a "new"
// event even if the destination key already existed.
func TestEvents_StringCommandsMatchRedis(t *testing.T) {
	prepare := func(x *commandtest.Executor) {
		x.Line("SET s v EX 1000")
		x.Line("SET n 5 EX 1000")
		x.Line("SADD e a")
	}
	// WantEvents runs each command on a fresh store that prepare has filled. The map gives the
	// expected event names, separated by spaces, and an empty string means that there must be none.
	commandtest.WantEvents(t, types.Table(), prepare, map[string]string{
		"MSETEX 1 x v EX 100":     "new expire set",
		"MSETEX 2 x v s v EX 100": "new expire set overwritten expire set",
		"MSETEX 1 s v KEEPTTL":    "overwritten set",
		"MSETEX 1 x v":            "new set",
		"SET s v EX 100":          "overwritten set expire",
		"SET s w IFEQ v EX 100":   "overwritten set expire",
		"SET s w IFEQ v KEEPTTL":  "overwritten set",
		// An expiry in the past deletes an existing key, and publishes nothing for a missing one.
		"SET s w IFEQ v PXAT 1": "del",
		"SETEX s 100 v":         "overwritten set expire",
		"SET s v EXAT 1":        "del",
		"SET x v EXAT 1":        "",
		"SET e v":               "overwritten type_changed set",
		"BITOP NOT e s":         "overwritten type_changed set",
		"SUNIONSTORE s e":       "overwritten type_changed sunionstore",
		// An empty result deletes the destination.
		"SUNIONSTORE s x":         "del",
		"COPY n s REPLACE":        "new copy_to overwritten",
		"RENAME e s":              "new rename_from rename_to overwritten type_changed",
		"APPEND s x":              "append",
		"DELEX s IFNE x":          "del",
		"INCREX n":                "incrby",
		"INCREX n BYFLOAT 1 EX 5": "incrbyfloat expire",
		// ENX keeps n's existing TTL, so there is no "expire" event.
		"INCREX n EX 5 ENX": "incrby",
		"INCREX n PERSIST":  "incrby persist",
		// n is already 5, so the increment is out of bounds and nothing changes.
		"INCREX n UBOUND 5 EX 5":                "",
		"INCREX n EXAT 1":                       "del",
		"INCREX x EXAT 1":                       "",
		"GETEX s EX 100":                        "expire",
		"INCRBYFLOAT f 1":                       "new incrbyfloat",
		"BITFIELD x INCRBY i5 100 1 SET u4 0 1": "new setbit",
	})
}
