package clientcmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file turns errors into messages and exit codes. Commands simply return errors. app.explain
// classifies an error and adds a hint on what to do next, and app.report prints the result. A
// command that knows the right message and exit code returns an *explanation directly.

// Exit codes of vega-client. A test checks that docs/client.md lists each of them.
const (
	exitOK          = 0
	exitError       = 1   // any other error
	exitUsage       = 2   // the command line is invalid; nothing was sent
	exitNotFound    = 3   // the node or setting does not exist
	exitCondition   = 4   // a precondition failed, as in cas
	exitUnknown     = 5   // a write was sent, but its outcome is unknown
	exitUnreachable = 6   // no server could be reached; nothing was done
	exitDenied      = 7   // wrong credentials or insufficient permissions
	exitBusy        = 8   // rejected or timed out without executing; safe to retry
	exitCheck       = 9   // a verification found incorrect or lost data
	exitNotYet      = 10  // the cluster is not in the requested state
	exitUndecided   = 11  // a check was inconclusive
	exitWarning     = 12  // the cluster works, but a health check warns of a problem
	exitPartial     = 13  // an undo left some keys unrestored
	exitInterrupted = 130 // interrupted by Ctrl-C
)

// usageError reports an invalid command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// checkFailed returns the error for a verification that found incorrect or lost data.
func checkFailed(text, hint string) error {
	return &explanation{Exit: exitCheck, Status: "CHECK_FAILED", Message: text, Hint: hint}
}

// rejected returns the error for a command that stopped without changing anything in order to
// prevent a mistake.
func rejected(text, hint string) error {
	return &explanation{Exit: exitCondition, Status: "REFUSED", Message: text, Hint: hint}
}

// notFoundf returns the error for a name that matches no node or setting, or that is ambiguous.
func notFoundf(format string, args ...any) error {
	return &explanation{Exit: exitNotFound, Status: "NOT_FOUND", Message: fmt.Sprintf(format, args...)}
}

// notYet returns the error for a cluster that did not reach the state that the command was waiting
// for.
func notYet(text string) error {
	return &explanation{Exit: exitNotYet, Status: "NOT_YET", Message: text}
}

// silentError sets the exit code without printing a message. It is used when the command has
// already reported the problem.
type silentError struct{ code int }

func (e *silentError) Error() string { return fmt.Sprintf("exit code %d", e.code) }

// explanation is an error in the form in which it is presented to the user: an exit code, a status
// name, a message, and an optional hint on what to do next.
type explanation struct {
	Exit    int    `json:"exit"`
	Status  string `json:"status"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`

	isReply bool // Message is an error reply from the server
	// endsScript aborts the rest of a script, whose later lines may depend on connection state.
	endsScript bool
}

func (e *explanation) Error() string { return e.Message }

const loginHint = "set --user, and supply the password in VEGA_PASSWORD or with --password-file"

const notExecutedHint = "nothing was executed: try again, or allow more time with --timeout"

// requiresTLS reports whether message is a server's rejection of a connection that did not use TLS.
func requiresTLS(message string) bool { return strings.Contains(message, network.TLSRequiredText) }

// temporarilyRejected reports whether a node was reached but could not serve the request at the
// moment. In that case, the cluster is running and it is safe to retry.
func temporarilyRejected(err error) bool {
	failed, ok := errors.AsType[*client.Error](err)
	return ok && failed.Is(client.ErrUnavailable) && failed.Message != "" &&
		!strings.HasPrefix(failed.Message, wire.NotConnectedText)
}

// statusCode returns the exit code for an error from the server or the Go client. If err matches
// several entries in the table, the first one wins.
func statusCode(err error) int {
	if temporarilyRejected(err) {
		return exitBusy
	}
	for _, c := range []struct {
		target error
		code   int
	}{
		{client.ErrUnknownOutcome, exitUnknown},
		{client.ErrNotFound, exitNotFound},
		{client.ErrAlreadyExists, exitCondition},
		{client.ErrConditionFailed, exitCondition},
		{client.ErrVersionMismatch, exitCondition},
		{client.ErrUnauthenticated, exitDenied},
		{client.ErrPermission, exitDenied},
		{context.Canceled, exitInterrupted},
		{client.ErrCanceled, exitInterrupted},
		{client.ErrUnavailable, exitUnreachable},
		{client.ErrBusy, exitBusy},
		{client.ErrTimeout, exitBusy},
		{client.ErrMemoryLimit, exitBusy},
		{client.ErrNoSpace, exitBusy},
		{client.ErrNoReplicas, exitBusy},
		{context.DeadlineExceeded, exitBusy},
		{backup.ErrCorrupt, exitCheck},
	} {
		if errors.Is(err, c.target) {
			return c.code
		}
	}
	return exitError
}

// explain converts an error into an exit code, a message and a hint.
func (a *app) explain(err error) explanation {
	if partial, ok := errors.AsType[*loader.PartialError](err); ok {
		return a.explainPartial(partial)
	}
	if e, ok := errors.AsType[*explanation](err); ok {
		return *e
	}
	if usage, ok := errors.AsType[usageError](err); ok {
		hint := "see: " + strings.TrimSpace("vega-client "+a.command) + " --help"
		return explanation{Exit: exitUsage, Status: "USAGE", Message: usage.Error(), Hint: hint}
	}
	e := explanation{Exit: statusCode(err), Status: "ERROR", Message: plainMessage(err)}
	var failed *client.Error
	if errors.As(err, &failed) {
		e.Status = failed.Status.String()
	}
	if e.Exit == exitError && (errors.As(err, new(*net.OpError)) || errors.As(err, new(*net.DNSError))) {
		e.Exit = exitUnreachable
	}
	e.Hint = errorHint(err, e.Exit)
	if e.Exit == exitUnreachable {
		other := a.otherServer(err)
		e.Status = "UNAVAILABLE"
		e.Message = fmt.Sprintf("cannot reach %s: %s", cmp.Or(other, a.conn.address), rootCause(err))
		if refusalHint(err) != "" {
			e.Message = fmt.Sprintf("cannot connect to %s, although it is running: %s",
				cmp.Or(other, a.conn.address), rootCause(err))
			if other != "" && a.failedMember(err) == "" {
				e.Hint = "check this server's TLS settings and its limit on connections"
			}
			return e
		}
		if other != "" {
			e.Hint = "check that this server is running, and check its address and TLS settings"
		}
	}
	if address := a.failedMember(err); address != "" && e.Exit == exitUnreachable {
		e.Message = fmt.Sprintf("cannot reach %s, which a node advertises: %s", address, plainMessage(err))
		e.Hint = advertisedHint
	}
	return e
}

// explainPartial explains a load, restore or undo that has stored some data, so its exit code must not claim that
// nothing was done.
func (a *app) explainPartial(partial *loader.PartialError) explanation {
	e := a.explain(partial.Err)
	e.Message += "; " + partial.Advice
	switch {
	case e.Exit == exitInterrupted:
	case partial.Unknown:
		e.Exit = exitUnknown
		e.Status = "UNKNOWN_OUTCOME"
		e.Hint = ""
	case e.Exit == exitUnreachable, e.Exit == exitUsage:
		e.Exit = exitError
	case e.Hint == notExecutedHint: // true of the last request only
		e.Hint = "if the server is slow, allow more time with --timeout"
	}
	return e
}

// otherServer returns the address that err is about if --addr does not list it, as for the source of
// follow. Otherwise it returns "".
func (a *app) otherServer(err error) (address string) {
	if failed, ok := errors.AsType[*client.Error](err); ok {
		address = failed.Node
	} else if failed, ok := errors.AsType[*redis.DialError](err); ok {
		address = failed.Address
	}
	if slices.Contains(a.conn.addresses(), address) {
		return ""
	}
	return address
}

// plainMessage returns err's message without the names of the client library and the operation,
// which are of no use to someone who has just typed the command.
func plainMessage(err error) string {
	var bad *loader.LineError
	if errors.As(err, &bad) {
		return bad.Place() + ": " + plainMessage(bad.Err)
	}
	text := err.Error()
	var failed *client.Error
	if errors.As(err, &failed) {
		short := failed.Status.String()
		switch {
		case failed.Message == "":
		case failed.Op == wire.OpAdmin.Name() && statusCode(err) != exitUnknown:
			short = failed.Message // already a complete sentence
		default:
			short += ": " + failed.Message
		}
		if failed.Cause != nil {
			short += ": " + failed.Cause.Error()
		}
		if errors.Is(err, client.ErrVersionMismatch) {
			short = fmt.Sprintf("the entry is now at version %d", failed.Version)
			if failed.Version == 0 {
				short = "the key does not exist"
			}
		}
		text = strings.Replace(text, failed.Error(), short, 1)
	}
	return text
}

// rootCause returns the message of the innermost error, such as "connection refused", which is
// usually the most helpful one.
func rootCause(err error) string {
	var failed *client.Error
	var tlsErr *tls.CertificateVerificationError
	switch {
	case errors.As(err, &tlsErr):
		return tlsErr.Error()
	case errors.As(err, &failed) && failed.Cause == nil && failed.Message != "":
		return failed.Message
	}
	var opErr *net.OpError
	if errors.As(err, &opErr) {
		return strings.TrimPrefix(opErr.Err.Error(), "connect: ")
	}
	if failed != nil && failed.Cause != nil {
		return failed.Cause.Error()
	}
	return err.Error()
}

// errorHint returns advice on how to resolve err, or "" if the error message is sufficient.
func errorHint(err error, code int) string {
	if hint := refusalHint(err); hint != "" {
		return hint
	}
	switch {
	case strings.Contains(err.Error(), wire.RemovedText):
		return "connect to another node with --addr HOST:PORT or VEGA_ADDR"
	case errors.Is(err, client.ErrClusterReplaced):
		return "start vega-client again to use the new cluster; positions from the old cluster are not valid there"
	case errors.Is(err, client.ErrUnauthenticated):
		return loginHint
	case errors.Is(err, client.ErrPermission):
		const rules = "an administrator can list each user's rules with vega-client cluster users"
		if strings.Contains(err.Error(), "No permissions to access a key") {
			return "the user needs a rule ~PATTERN that matches the key, and access to its database; " + rules
		}
		return rules
	case errors.Is(err, client.ErrProtocol), errors.Is(err, resp.ErrMalformed):
		return "is this VegaDB's client port? If the server uses TLS, add --tls"
	case errors.Is(err, client.ErrMemoryLimit):
		return "delete some keys, wait for keys to expire, or raise the server's --memory-limit"
	case errors.Is(err, client.ErrNoSpace):
		return "free up space on the server's disk, and writes will resume"
	case errors.Is(err, client.ErrReadOnly):
		return "send writes to the standby's source, or make the standby the primary with vega-client promote"
	case errors.Is(err, client.ErrTooLarge):
		return "see vega-server --help for the size limits (such as --max-value-bytes)"
	case errors.Is(err, rdb.ErrBadValue) && errors.As(err, new(*loader.LineError)):
		return "the copy in VegaDB is incomplete: use an intact snapshot, or skip such keys with load --on-error skip"
	case errors.As(err, new(*loader.LineError)):
		return "to skip such records, use load --on-error skip"
	}
	switch code {
	case exitUnreachable:
		return unreachableHint(err)
	case exitUnknown:
		if failed, ok := errors.AsType[*client.Error](err); ok && failed.Op == wire.OpAdmin.Name() {
			return "run the command again; it is safe to run twice"
		}
		return "before you retry, read the key to see whether the write took effect"
	case exitBusy:
		return notExecutedHint
	}
	return ""
}

// deniedOperation matches the name of the native operation in a permission error. report replaces
// it with the name of the command, which is what the user typed.
var deniedOperation = regexp.MustCompile(`(may not run |to run the )'native\.\w+'`)

// report prints an error to standard error and returns the exit code. It also sets a.broken if the
// error should stop a script that the shell is running.
func (a *app) report(err error) int {
	var silent *silentError
	var file *os.PathError
	switch {
	case errors.As(err, &silent):
		return silent.code
	case syserr.Is(err, syserr.BrokenPipe) && errors.As(err, &file) && file.Path == os.Stdout.Name():
		// A broken pipe to the server or to a named file is a real failure, and is reported below.
		return exitOK // the reader closed our output, as in "scan | head"
	}
	e := a.explain(err)
	if !e.isReply {
		e.Message = commandline.HideURLCredentials(e.Message)
	}
	if e.Hint == loginHint {
		e.Hint += a.passwordRemark()
	}
	if e.Exit == exitDenied && a.command != "" {
		e.Message = deniedOperation.ReplaceAllString(e.Message, "$1'"+a.command+"'")
	}
	a.broken = e.endsScript || (e.Exit == exitUnreachable && a.client == nil)
	if a.json {
		writeJSON(a.Err, map[string]explanation{"error": e})
		return e.Exit
	}
	if e.Exit == exitInterrupted {
		text := "interrupted"
		if e.endsScript {
			text = e.Message
		}
		if partial, ok := errors.AsType[*loader.PartialError](err); ok {
			text += "; " + partial.Advice
		}
		a.note(text)
		return e.Exit
	}
	name := "vega-client: "
	if a.shell {
		name = ""
	}
	if e.isReply && !a.replies.raw {
		name = ""
		e.Message = "(error) " + e.Message
	}
	a.notef("%s%s", name, a.errStyle().red(e.Message))
	if e.Hint != "" {
		a.notef("%s%s", strings.Repeat(" ", len(name)), a.errStyle().dim(e.Hint))
	}
	return e.Exit
}

// writeJSON writes v as a single line of JSON. Callers that are only reporting a result or an error
// ignore its return value.
func writeJSON(w io.Writer, v any) error { return jsonescape.NewEncoder(w).Encode(v) }
