package dataset

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/command"
)

// AddSeed makes a command such as SPOP deterministic. Every replica executes the command from the
// same log entry, and all of them must remove the same members. The node that builds the entry
// therefore draws a random seed and stores it with the command.
//
// An entry is a header followed by encoded commands, called ops. The op for spec must be the last
// one, and begins at entry[start]. AddSeed returns the extended entry, or the original if the
// command makes no random choices.
func AddSeed(entry []byte, start int, spec *command.Spec) []byte {
	if !spec.UsesRandom {
		return entry
	}
	// Set the lowest bit, because a seed of 0 means that the op has no seed.
	return command.AppendSeed(entry, start, rand.Uint64()|1)
}
