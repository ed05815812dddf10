package console

import (
	"bytes"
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
	errStatisticsOnly = errors.New("the console is configured to show statistics only; see the console setting")
	errIncomplete     = errors.New("the command is incomplete")
	errNeedsSession   = errors.New(
		"the console runs each command on a separate connection; use vega-client or redis-cli for " +
			"logins, transactions, subscriptions and MONITOR")
	errNoSelect = errors.New(
		"console commands always use database 0; browse other databases on the Keys page, or use redis-cli -n " +
			"1 for database 1")
)

// readOnlyError returns an error that explains how to allow changes. The console must not be able
// to change that setting itself, because the setting exists to limit what a browser can do.
func (c *Console) readOnlyError() error {
	return fmt.Errorf("the console is read-only. To allow changes until the next restart, an administrator "+
		`can run "vega-client --addr %s config set console write" in a terminal. To allow them `+
		"permanently, start the server with --console write", c.recorder.lastFacts().Node.Addr)
}

// needsSession reports whether a command is useful only on a long-lived connection, because it
// affects later commands or subscribes to messages.
func needsSession(spec *command.Spec) bool {
	controlsTransaction := spec.InCategory("transaction") && !spec.Has(command.Envelope)
	logsInOrOut := spec.Flags&command.FlagNoAuth != 0
	controlsReplies := spec.Tag == command.TagMonitor || spec.Tag == command.TagClientReply
	return controlsTransaction || logsInOrOut || controlsReplies || spec.Has(command.Subscribes)
}

// checkCommand returns an error if the console must not execute a command. The node checks the
// user's permissions again when it runs the command.
func (c *Console) checkCommand(user *auth.User, db int, args [][]byte) error {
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
	if db < 0 || db >= database.Max {
		db = 0 // the node will reject the invalid number
	}
	// Authorize expects the keys in their stored form, which encodes the database.
	stored := slices.Clone(args)
	keyspace := request.Keyspace{Database: db}
	keyspace.StoreKeys(spec, stored)
	if err := user.Authorize(spec, stored, db); err != nil {
		return err
	}
	if needsSession(spec) {
		return errNeedsSession
	}
	if spec.Access.Changes() && c.opts.Access() != config.ConsoleWrite {
		return c.readOnlyError()
	}
	return nil
}

// commandRequest is the body of a request to /console/command. Line is the command as the user
// typed it.
type commandRequest struct {
	Database int    `json:"database"`
	Line     string `json:"line"`
}

// parse splits the line into arguments, using the quoting rules for inline RESP commands.
func (r *commandRequest) parse() ([][]byte, error) {
	parser := resp.Parser{Limits: resp.DefaultLimits()}
	args, n, err := parser.Next([]byte(r.Line+"\n"), nil)
	// n is the number of bytes consumed. The command must use the whole line, including the added
	// newline.
	if err == nil && (n <= len(r.Line) || len(args) == 0) {
		err = errIncomplete
	}
	return args, err
}

// mayReturnData reports whether a command's reply may contain a user's bytes. Besides the commands
// with keys, that includes RANDOMKEY, ECHO and scripts.
func mayReturnData(spec *command.Spec) bool {
	return spec.Keyed() || slices.ContainsFunc([]string{"read", "connection", "scripting"}, spec.InCategory)
}

// commandReply is the reply to /console/command.
type commandReply struct {
	Text   string `json:"text"`
	Failed bool   `json:"failed"` // the command returned an error
}

// command serves /console/command. It executes a single command typed by the user.
func (c *Console) command(w http.ResponseWriter, r *http.Request) {
	var request commandRequest
	if !readJSON(w, r, &request, maxRequestBytes) {
		return
	}
	args, err := request.parse()
	if err == nil {
		err = c.checkCommand(userOf(r), request.Database, args)
	}
	if err != nil {
		writeJSON(w, commandReply{Text: "(error) " + err.Error(), Failed: true})
		return
	}
	c.respondWith(w, r, request.Database, func(cn *connection) (any, error) {
		result, err := cn.do(args...)
		if spec, _ := c.opts.Commands.Resolve(args); !mayReturnData(spec) {
			// Reports such as INFO end their lines with CRLF. In a user's data, a CR must stay visible.
			result.Bulk = bytes.ReplaceAll(result.Bulk, []byte("\r\n"), []byte("\n"))
		}
		// Kind is the RESP type byte, and '-' marks an error.
		return commandReply{Text: replyText(&result), Failed: result.Kind == '-'}, err
	})
}
