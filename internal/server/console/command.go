package console

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

var (
	errStatisticsOnly = errors.New("the console shows statistics only: see the setting console")
	errIncomplete     = errors.New("the command is not complete")
	errNeedsSession   = errors.New(
		"each command here has a connection of its own: " +
			"use vega-client or redis-cli for transactions, subscriptions and MONITOR")
	errNoSelect = errors.New(
		"the commands here always use database 0: the page Keys shows the others, and redis-cli -n 1 uses database 1")
)

// readOnlyError explains how to allow changes. The console cannot change that setting itself,
// because the setting limits what a browser can do.
func (c *Console) readOnlyError() error {
	return fmt.Errorf("the console only reads. To allow changes until the next restart, an administrator "+
		`can run "vega-client --addr %s config set console write" in a terminal. `+
		"To allow them permanently, start the server with --console write", c.recorder.lastFacts().Node.Addr)
}

// needsSession reports whether a command has an effect only on later ones of the same connection,
// or on messages that follow.
func needsSession(spec *command.Spec) bool {
	ofTransaction := spec.InCategory("transaction") && !spec.Has(command.Envelope)
	return ofTransaction || spec.Tag == command.TagMonitor || spec.Has(command.Subscribes)
}

// checkCommand returns why the console does not execute a command. The node checks the user's rights once more.
// withOthers is set if other commands share its connection.
func (c *Console) checkCommand(user *auth.User, db int, args [][]byte, withOthers bool) error {
	if c.opts.Access() == config.ConsoleNone {
		return errStatisticsOnly
	}
	spec, err := c.opts.Commands.Resolve(args)
	if err != nil {
		return err
	}
	if spec.Tag == command.TagSelect {
		return errNoSelect
	}
	if db < 0 || db >= database.Count {
		db = 0 // the node refuses the number
	}
	stored := slices.Clone(args)
	keyspace := request.Keyspace{Database: db}
	keyspace.StoreKeys(spec, stored)
	if err := user.Authorize(spec, stored, db); err != nil {
		return err
	}
	if needsSession(spec) || (withOthers && spec.Flags&command.FlagNoAuth != 0) { // AUTH and RESET change the user
		return errNeedsSession
	}
	if spec.Access.Changes() && c.opts.Access() != config.ConsoleWrite {
		return c.readOnlyError()
	}
	return nil
}

// commandRequest is a command as a person has typed it.
type commandRequest struct {
	Database int    `json:"database"`
	Line     string `json:"line"`
}

func (r *commandRequest) words() ([][]byte, error) {
	parser := resp.Parser{Limits: resp.DefaultLimits()}
	args, n, err := parser.Next([]byte(r.Line+"\n"), nil)
	if err == nil && (n <= len(r.Line) || len(args) == 0) {
		err = errIncomplete
	}
	return args, err
}

// commandReply is the reply to /console/command.
type commandReply struct {
	Text   string `json:"text"`
	Failed bool   `json:"failed"` // the command has returned an error
}

// command executes one command of the user.
func (c *Console) command(w http.ResponseWriter, r *http.Request) {
	var request commandRequest
	if !readJSON(w, r, &request, maxRequestBytes) {
		return
	}
	args, err := request.words()
	if err == nil {
		err = c.checkCommand(userOf(r), request.Database, args, false)
	}
	if err != nil {
		writeJSON(w, commandReply{Text: "(error) " + err.Error(), Failed: true})
		return
	}
	c.answerWith(w, r, request.Database, func(cn *connection) (any, error) {
		answer, err := cn.do(args...)
		return commandReply{Text: replyText(&answer), Failed: answer.Kind == '-'}, err
	})
}

// The limits of a request to /console/pipeline.
const (
	pipelineCommands = 2000
	pipelineBytes    = 1 << 20
)

var errPipeline = fmt.Errorf("a pipeline has at most %d commands, and none is empty", pipelineCommands)

// pipeline executes the commands with which the page reads and edits values. It executes none of them
// if one is not permitted. For the form of the replies, see reply.plain.
func (c *Console) pipeline(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Database int        `json:"database"`
		Commands [][][]byte `json:"commands"`
	}
	if !c.mayRead(w) || !readJSON(w, r, &request, pipelineBytes) {
		return
	}
	for i, args := range request.Commands {
		if i == pipelineCommands || len(args) == 0 {
			http.Error(w, errPipeline.Error(), http.StatusBadRequest)
			return
		}
		if err := c.checkCommand(userOf(r), request.Database, args, len(request.Commands) > 1); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
	}
	c.answerWith(w, r, request.Database, func(cn *connection) (any, error) {
		replies, err := cn.all(request.Commands)
		if errors.Is(err, errLargeReply) {
			return map[string]bool{"large": true}, nil // the page asks again for fewer elements
		}
		all := reply{Reply: resp.Reply{Kind: '*'}, Elements: replies}
		return map[string]any{"replies": plain(&all)}, err
	})
}
