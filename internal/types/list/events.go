package list

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// moveEvent is Spec.EventOf for LMOVE and BLMOVE.
func moveEvent(args [][]byte, _ *command.KeyList, place int) string {
	if place == 0 {
		return endLetter(args[3]) + "pop"
	}
	return endLetter(args[4]) + "push"
}

// multiPopEvent is Spec.EventOf for LMPOP and BLMPOP, in which the end follows the keys.
func multiPopEvent(args [][]byte, keys *command.KeyList, _ int) string {
	return endLetter(args[keys.Place(keys.Len()-1)+1]) + "pop"
}

// endLetter returns the first letter of the commands on the end LEFT or RIGHT.
func endLetter(arg []byte) string {
	if resp.EqualFold(arg, "right") {
		return "r"
	}
	return "l"
}
