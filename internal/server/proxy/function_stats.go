package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// hidingArguments returns complete, with one more step if the request is FUNCTION STATS of a user who
// is no administrator. The node trusts this process, so it shows the arguments of another client's call.
func hidingArguments(r *request.Request, complete func(*forwardedRequest)) func(*forwardedRequest) {
	spec := r.FirstSpec()
	if spec.Tag != command.TagFunctionStats || r.Rights().MayAdmin() {
		return complete
	}
	return func(f *forwardedRequest) {
		f.parts[0].reply.Body = withoutArguments(f.parts[0].reply.Body)
		complete(f)
	}
}

// withoutArguments shortens the command in a reply of FUNCTION STATS to FCALL and the function's name:
//
//	{running_script: {name: f, command: [FCALL, f, 1, key, argument], ...}, ...}
func withoutArguments(stats []byte) []byte {
	const before, shown = 6, 2 // two headers of maps, and four strings
	rest := stats
	for range before {
		part, after, ok := resp.CutReply(rest)
		if !ok || part.Null { // an error, or no function is running
			return stats
		}
		rest = after
	}
	command, after, _ := resp.CutValue(rest)
	words, ok := request.Elements(command, -1)
	if !ok || len(words) <= shown {
		return stats
	}
	return slices.Concat(stats[:len(stats)-len(rest)], request.Array(words[:shown]), after)
}
