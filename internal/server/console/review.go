package console

import (
	"bytes"
	"net/http"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file tells the Commands page what the lines that the user has entered mean, before any of them
// is executed. Only the node can do that, because it has the parser and the command table.

// A Review describes one line.
type Review struct {
	Shown    string `json:"shown"`             // the line, without any password
	Remember bool   `json:"remember"`          // the line may be kept in the history
	Warning  string `json:"warning,omitempty"` // why the user must confirm the command
	Error    string `json:"error,omitempty"`   // why the command would be rejected
}

// warnings holds the consequences of the commands that require confirmation.
var warnings = map[command.Tag]string{
	command.TagFlushAll: "FLUSHALL deletes every key in all databases, on all nodes.",
	command.TagFlushDB:  "FLUSHDB deletes every key in database 0, on all nodes.",
	command.TagShutdown: "SHUTDOWN stops this node, which also disconnects this console.",
}

// review serves /console/review. It responds with a Review for each line.
func (c *Console) review(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Lines []string `json:"lines"`
	}
	if !readJSON(w, r, &request, maxRequestBytes) {
		return
	}
	reviews := make([]Review, len(request.Lines))
	for i, line := range request.Lines {
		args, err := (&commandRequest{Line: line}).parse()
		if err != nil {
			reviews[i] = Review{Shown: "(not a command)", Error: err.Error()}
			continue
		}
		reviews[i] = reviewCommand(c.opts.Commands, line, args)
		if err := c.checkCommand(userOf(r), 0, args); err != nil {
			reviews[i].Error = err.Error()
		}
	}
	writeJSON(w, reviews)
}

// reviewCommand describes a line whose words are args. The number of arguments may be wrong.
func reviewCommand(commands *command.Table, line string, args [][]byte) Review {
	spec := commands.Lookup(args[0])
	nameWords := 1
	if spec != nil && len(spec.Subs) > 0 && len(args) > 1 {
		spec = spec.Sub(args[1])
		nameWords = 2
	}
	if spec == nil {
		return Review{Shown: line} // not remembered, because it may be a misspelled AUTH
	}
	review := Review{Shown: line, Remember: true, Warning: warnings[spec.Tag]}
	if len(args) > nameWords && mayHoldPassword(spec, args) {
		review.Shown = strings.ToUpper(string(bytes.Join(args[:nameWords], []byte(" ")))) + " (arguments hidden)"
		review.Remember = false
	}
	return review
}

// mayHoldPassword reports whether a command's arguments may include a password. It follows the slow
// log's redaction, except that it exempts commands that only inspect the server, such as CONFIG GET.
func mayHoldPassword(spec *command.Spec, args [][]byte) bool {
	logsIn := spec.Flags&command.FlagNoAuth != 0
	configures := spec.Flags&command.FlagAdmin != 0 && spec.Access.Changes()
	return logsIn || configures || !slices.EqualFunc(args, metrics.RedactCredentials(spec, args), bytes.Equal)
}
