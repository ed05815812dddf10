package strings_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The events are those that Redis 8.8 has sent.
func TestEvents_OfStringsAreThoseOfRedis(t *testing.T) {
	prepare := func(x *commandtest.Executor) {
		x.Line("SET s v EX 1000")
	}
	commandtest.WantEvents(t, types.Table(), prepare, map[string]string{
		"MSETEX 1 x v EX 100":                   "new expire set",
		"MSETEX 2 x v s v EX 100":               "new expire set expire set",
		"MSETEX 1 s v KEEPTTL":                  "set",
		"MSETEX 1 x v":                          "new set",
		"SET s v EX 100":                        "set expire",
		"SET s w IFEQ v EX 100":                 "set expire",
		"SET s w IFEQ v KEEPTTL":                "set",
		"SET s w IFEQ v PXAT 1":                 "del",
		"SETEX s 100 v":                         "set expire",
		"GETEX s EX 100":                        "expire",
		"INCRBYFLOAT f 1":                       "new incrbyfloat",
		"BITFIELD x INCRBY i5 100 1 SET u4 0 1": "new setbit",
	})
}
