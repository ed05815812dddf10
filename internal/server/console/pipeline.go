package console

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Limits on a request to /console/pipeline, and on its replies.
const (
	maxPipelineCommands   = 2000
	maxPipelineBytes      = 8 << 20
	maxPipelineReplyBytes = 4 << 20
	// Of a string that is longer than maxStringBytes, the page receives the first excerptBytes.
	maxStringBytes, excerptBytes = 256 << 10, 16 << 10
)

var errPipeline = fmt.Errorf("a pipeline must have at most %d commands, and none of them may be empty",
	maxPipelineCommands)

// An Excerpt is the beginning of a string, or all of it if len(Start) equals Size.
type Excerpt struct {
	Start []byte `json:"start"`
	Size  int64  `json:"size"`
}

// pipeline serves /console/pipeline. It executes the commands that the page uses to read values, and
// rejects all others. See jsonValue for the format of the replies.
func (c *Console) pipeline(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Database int        `json:"database"`
		Commands [][][]byte `json:"commands"`
	}
	if !c.mayRead(w) || !readJSON(w, r, &body, maxPipelineBytes) {
		return
	}
	for i, args := range body.Commands {
		if i == maxPipelineCommands || len(args) == 0 {
			http.Error(w, errPipeline.Error(), http.StatusBadRequest)
			return
		}
		if spec, err := c.opts.Commands.Resolve(args); err == nil && spec.Access.Changes() {
			http.Error(w, "a pipeline can only read", http.StatusForbidden)
			return
		}
	}
	c.respondWith(w, r, body.Database, func(cn *connection) (any, error) {
		cn.reader.SetBudget(maxPipelineReplyBytes)
		cn.reader.ClipStrings(maxStringBytes, excerptBytes)
		replies, err := cn.pipelineAllowed(body.Commands)
		if errors.Is(err, errLargeReply) {
			return map[string]bool{"large": true}, nil // the page retries with fewer elements
		}
		// Wrap the replies in a RESP array ('*'), so that they convert to one JSON value.
		all := reply{Reply: resp.Reply{Kind: '*'}, Elements: replies}
		return map[string]any{"replies": jsonValue(&all)}, err
	})
}

// pipelineAllowed is like pipeline, but sends only the commands that checkCommand allows, and gives
// each of the others an error reply. The page tries commands that the user may not be allowed to run,
// and those attempts do not belong in the ACL log or the error statistics.
func (cn *connection) pipelineAllowed(commands [][][]byte) ([]reply, error) {
	all := make([]reply, len(commands))
	var allowed [][][]byte
	var positions []int
	for i, args := range commands {
		if err := cn.console.checkCommand(cn.user, cn.database, args); err != nil {
			all[i].Reply = resp.Reply{Kind: '-', Bulk: []byte(err.Error())}
			continue
		}
		allowed = append(allowed, args)
		positions = append(positions, i)
	}
	replies, err := cn.pipeline(allowed)
	for i := range replies {
		all[positions[i]] = replies[i]
	}
	return all, err
}
