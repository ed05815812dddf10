package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// addEvent is Spec.EventOf for ZADD.
func addEvent(args [][]byte, _ *command.KeyList, _ int) string {
	for _, option := range args[2:max(2, min(len(args)-2, 7))] {
		if resp.EqualFold(option, "incr") {
			return "zincr"
		}
		if len(option) != 2 || option[0] < 'A' {
			break // a score, not NX or the like
		}
	}
	return "zadd"
}

// multiPopEvent is Spec.EventOf for ZMPOP and BZMPOP, in which MIN or MAX follows the keys.
func multiPopEvent(args [][]byte, keys *command.KeyList, _ int) string {
	if resp.EqualFold(args[keys.Place(keys.Len()-1)+1], "max") {
		return "zpopmax"
	}
	return "zpopmin"
}
