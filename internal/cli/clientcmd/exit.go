package clientcmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"syscall"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// The exit codes of vega-client. A test checks that the manual lists each of them.
const (
	exitOK          = 0
	exitError       = 1   // any other error
	exitUsage       = 2   // the command line is invalid; nothing was sent
	exitNotFound    = 3   // the node or setting does not exist
	exitCondition   = 4   // a condition is not met: cas, …
	exitUnknown     = 5   // a write was sent and its outcome is unknown
	exitUnreachable = 6   // no server could be reached; nothing was done
	exitDenied      = 7   // wrong credentials, or no permission
	exitBusy        = 8   // refused or timed out, nothing was executed: a retry is safe
	exitCheck       = 9   // a verification found wrong or lost data
	exitNotYet      = 10  // the cluster is not in the requested state
	exitUndecided   = 11  // a check has no verdict
	exitInterrupted = 130 // ended by Ctrl-C
)

// usageError is an error in the command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// checkFailed means that a verification has found wrong or lost data.
func checkFailed(text, hint string) error {
	return &explanation{Exit: exitCheck, Status: "CHECK_FAILED", Message: text, Hint: hint}
}

// refused means that a command has changed nothing, to prevent a mistake.
func refused(text, hint string) error {
	return &explanation{Exit: exitCondition, Status: "REFUSED", Message: text, Hint: hint}
}

// notFoundf means that a name fits no node or setting, or several.
func notFoundf(format string, args ...any) error {
	return &explanation{Exit: exitNotFound, Status: "NOT_FOUND", Message: fmt.Sprintf(format, args...)}
}

// notYet means that the cluster has not reached the state that a command has waited for.
func notYet(text string) error {
	return &explanation{Exit: exitNotYet, Status: "NOT_YET", Message: text}
}

// silentError sets the exit code without a message, because the command has already printed one.
type silentError struct{ code int }

func (e *silentError) Error() string { return fmt.Sprintf("exit code %d", e.code) }

// explanation is an error as the user sees it.
type explanation struct {
	Exit    int    `json:"exit"`
	Status  string `json:"status"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`

	isReply    bool // the message is a server's error reply
	endsScript bool // later lines of a script must not run: they may rely on the connection's state
}

func (e *explanation) Error() string { return e.Message }

const loginHint = "set --user, and the password in VEGA_PASSWORD or --password-file"

// requiresTLS reports whether a server has refused the connection because it does not use TLS.
func requiresTLS(message string) bool { return strings.Contains(message, network.TLSRequiredText) }

// answered reports whether a node refused the request for now. The cluster is running, and a retry is safe.
func answered(err error) bool {
	failed, ok := errors.AsType[*client.Error](err)
	return ok && failed.Is(client.ErrUnavailable) && failed.Message != "" &&
		!strings.HasPrefix(failed.Message, wire.NotConnectedText)
}

// statusCode returns the exit code for an error of the server or the client. The first match counts.
func statusCode(err error) int {
	if answered(err) {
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
		{backup.ErrDamaged, exitCheck},
	} {
		if errors.Is(err, c.target) {
			return c.code
		}
	}
	return exitError
}

// explain converts an error into an exit code, a message and a hint.
func (a *app) explain(err error) explanation {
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
	if e.Exit == exitUnreachable {
		e.Status = "UNAVAILABLE"
		e.Message = fmt.Sprintf("cannot reach %s: %s", a.conn.address, deepest(err))
	}
	e.Hint = hint(err, e.Exit)
	return e
}

// plainMessage removes what the user already knows: the name of the library and of the command.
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
			short = failed.Message // already a whole sentence
		default:
			short += ": " + failed.Message
		}
		if failed.Cause != nil {
			short += ": " + failed.Cause.Error()
		}
		if errors.Is(err, client.ErrVersionMismatch) {
			short = fmt.Sprintf("the entry now has version %d", failed.Version)
			if failed.Version == 0 {
				short = "the key does not exist"
			}
		}
		text = strings.Replace(text, failed.Error(), short, 1)
	}
	return text
}

// deepest returns the innermost error message, for example "connection refused". It is usually the most
// helpful one.
func deepest(err error) string {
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

// hint returns advice for the user, or "" if the message is enough.
func hint(err error, code int) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "use --tls-ca FILE with the CA that signed the server's certificate"
	case errors.As(err, new(x509.HostnameError)):
		return "the certificate has another name: use that name in --addr or --tls-server-name"
	case errors.As(err, new(tls.RecordHeaderError)):
		return "this port does not use TLS: remove --tls"
	case requiresTLS(err.Error()):
		return "use --tls, or --tls-ca FILE with the CA that signed the server's certificate"
	case strings.Contains(err.Error(), wire.RemovedText):
		return "use the address of another node: --addr HOST:PORT or VEGA_ADDR"
	case errors.Is(err, client.ErrUnauthenticated):
		return loginHint
	case errors.Is(err, client.ErrPermission):
		const rules = "an administrator sees the rules of each user with vega-client cluster users"
		if strings.Contains(err.Error(), "No permissions to access a key") {
			return "the user needs a rule ~PATTERN that matches the key, and its database; " + rules
		}
		return rules
	case errors.Is(err, client.ErrProtocol), errors.Is(err, resp.ErrMalformed):
		return "is this VegaDB's client port? A server with TLS needs --tls"
	case errors.Is(err, client.ErrMemoryLimit):
		return "delete entries, wait until they expire, or raise the server's --memory-limit"
	case errors.Is(err, client.ErrNoSpace):
		return "free space on the server's disk; then writes work again"
	case errors.Is(err, client.ErrReadOnly):
		return "write to its source, or make it the primary with vega-client promote"
	case errors.Is(err, client.ErrTooLarge):
		return "vega-server --help lists the limits: --max-value-bytes and others"
	case errors.As(err, new(*loader.LineError)):
		return "load --on-error skip leaves such records out"
	}
	switch code {
	case exitUnreachable:
		if errors.Is(err, resp.ErrClosedByServer) { // before its first reply
			return "a server with TLS needs --tls or --tls-ca"
		}
		if errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return "the server closed the connection: " +
				"is this the client port (default 8342), not the port for peers or metrics?"
		}
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
			return "nothing answered: check the address and the firewall, or allow more time with --timeout"
		}
		return "is the server running? Start one with vega-server, " +
			"or set another address with --addr HOST:PORT or VEGA_ADDR"
	case exitUnknown:
		if failed, ok := errors.AsType[*client.Error](err); ok && failed.Op == wire.OpAdmin.Name() {
			return "repeat the command: running it twice is safe"
		}
		return "read the key to see whether the write took effect before repeating it"
	case exitBusy:
		return "nothing was executed: try again, or allow more time with --timeout"
	}
	return ""
}

// refusedOperation finds the native operation in a refusal. The user knows only the command that has sent it.
var refusedOperation = regexp.MustCompile(`(may not run |to run the )'native\.\w+'`)

// report prints an error to standard error and returns the exit code.
func (a *app) report(err error) int {
	var silent *silentError
	switch {
	case errors.As(err, &silent):
		return silent.code
	case errors.Is(err, syscall.EPIPE) && !errors.As(err, new(*net.OpError)): // a lost server is a failure
		return exitOK // the reader of the output has closed it, as in: scan | head
	}
	e := a.explain(err)
	if e.Exit == exitDenied && a.command != "" {
		e.Message = refusedOperation.ReplaceAllString(e.Message, "$1'"+a.command+"'")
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

// writeJSON writes v in one line. Callers that report something ignore its error.
func writeJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}
