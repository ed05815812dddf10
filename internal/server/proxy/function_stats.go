package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// redact returns the reply that the call's client may see. The node trusts this process, so its reply
// to FUNCTION STATS includes the arguments of another client's function call, which only an
// administrator may read.
func (f *call) redact(reply []byte) []byte {
	isStats := len(f.Commands) == 1 && f.Commands[0].Spec.Tag == command.TagFunctionStats
	if isStats && !f.Client.Permissions().MayAdmin() {
		return withoutArguments(reply)
	}
	return reply
}

// withoutArguments truncates the command in a FUNCTION STATS reply to FCALL and the function name.
// The reply has this form:
//
//	{running_script: {name: f, command: [FCALL, f, 1, key, argument], ...}, ...}
func withoutArguments(stats []byte) []byte {
	const skip, keep = 6, 2 // two map headers and four strings precede the command
	rest := stats
	for range skip {
		part, after, ok := resp.CutReply(rest)
		if !ok || part.Null { // an error, or no function is running
			return stats
		}
		rest = after
	}
	command, after, _ := resp.CutValue(rest)
	// The -1 accepts an array of any length.
	words, ok := request.Elements(command, -1)
	if !ok || len(words) <= keep {
		return stats
	}
	// Splice the shortened command between the bytes before and after the original.
	return slices.Concat(stats[:len(stats)-len(rest)], request.Array(words[:keep]), after)
}
