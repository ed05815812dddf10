package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file sends Redis commands to the server, prints their replies, and maps error replies and
// lost connections to exit codes. A command is never retried, because it may already have taken
// effect.

// specOf looks up the Redis command at the start of words, and also returns the number of words in
// its name. spec is nil if vega-client does not know the command, although a newer server might.
func specOf(words []string) (spec *command.Spec, length int) {
	spec = types.Table().Lookup([]byte(words[0]))
	if spec != nil && len(words) > 1 {
		if sub := spec.Sub([]byte(words[1])); sub != nil {
			return sub, 2
		}
	}
	return spec, 1
}

// redisCommand runs a Redis command that was given on the command line, applying the flags -x, -r
// and -i.
func (a *app) redisCommand(ctx context.Context, words []string) error {
	f := &a.sending
	if f.lastArgFromStdin {
		last, err := io.ReadAll(interruptible(ctx, a.In))
		if err != nil {
			return fmt.Errorf("read the last argument from standard input: %w", err)
		}
		words = append(words, string(last))
	}
	// A negative count is never reached, so the loop runs until Ctrl-C.
	for i := 0; i != f.repeat; i++ {
		if i > 0 && !timeutil.Sleep(ctx, time.Duration(f.intervalSeconds*float64(time.Second))) {
			return ctx.Err()
		}
		if err := a.send(ctx, words); err != nil {
			return err
		}
	}
	return nil
}

// send sends a Redis command and prints its reply. It never retries.
func (a *app) send(ctx context.Context, words []string) error {
	// Inside MULTI, PUT and DELETE go to the server, which rejects them so that the whole EXEC
	// fails.
	if isNativeWrite(words[0]) && !a.remote.inMulti {
		return a.sendNative(ctx, words)
	}
	// In an interactive shell, the server may have restarted while the user was idle.
	mayReconnect := a.prompting && a.remote.conn != nil && !a.remote.inTransaction()
	if mayReconnect && a.remote.closedByServer() {
		a.remote.close()
	}
	if err := a.connect(ctx); err != nil {
		return err
	}
	if err := a.checkQueuedSelect(ctx, words); err != nil {
		return err
	}
	return a.exchange(ctx, words)
}

// connect opens the connection for Redis commands if it is not already open.
func (a *app) connect(ctx context.Context) error {
	if a.remote.conn != nil {
		return nil
	}
	r, err := a.dial(ctx, a.timeout)
	if err == nil {
		a.remote = r
	}
	return err
}

// printChunkBytes is the size of the chunks in which a reply is printed. On a terminal, Ctrl-C
// takes effect between chunks.
const printChunkBytes = 64 << 10

// exchange sends a command on the open connection and prints everything that the server sends in
// response. For a subscription or MONITOR, it keeps printing until it is interrupted.
func (a *app) exchange(ctx context.Context, words []string) error {
	r := &a.remote
	defer context.AfterFunc(ctx, r.abort)()
	spec, _ := specOf(words)
	var deadline time.Time
	if a.hasTimeLimit && !isBlocking(spec) {
		deadline = time.Now().Add(a.timeout)
	}
	_ = r.conn.SetDeadline(deadline) // if the connection is closed, Flush fails below
	r.conn.Send(words...)
	if err := r.conn.Flush(); err != nil {
		return a.connectionLost(ctx, spec, err)
	}

	// Inside MULTI, the only reply to any command is QUEUED.
	runsNow := spec != nil && !r.inMulti
	subscribes := runsNow && spec.Has(command.Subscribes) && spec.FindChannels != nil
	unsubscribes := runsNow && spec.Has(command.Subscribes) && !subscribes
	streaming := subscribes || (runsNow && spec.Tag == command.TagMonitor)
	commitsSelect := !a.prompting && spec != nil && spec.Tag == command.TagExec && r.hasQueuedSelect()
	repliesLeft := 1
	if unsubscribes {
		repliesLeft = max(1, len(words)-1) // one reply per channel
	}
	for first := true; repliesLeft > 0 || streaming; first = false {
		reply, err := r.conn.ReadValue()
		if err != nil {
			return a.connectionLost(ctx, spec, err)
		}
		isPush := reply.Kind == '>'
		// A RESP3 push is not a reply to this command, except that changes to subscriptions are
		// confirmed with pushes.
		if !isPush || subscribes || unsubscribes {
			repliesLeft--
		}
		if !isPush && !streaming && a.track(words, &reply) != nil {
			r.close() // the next command reconnects
		}
		if commitsSelect && !isPush && len(reply.Elements) == 0 {
			return a.selectLost(&reply, words)
		}
		if reply.Err() != nil {
			return a.replyError(string(reply.Bulk), words)
		}
		if streaming && first {
			defer r.close() // the connection cannot be used for other commands now
			_ = r.conn.SetDeadline(time.Time{})
			if a.OutTerminal && a.ErrTerminal {
				a.note(a.errStyle().dim("Reading messages. Press Ctrl-C to stop."))
			}
		}
		if err := a.printReply(ctx, spec, &reply); err != nil {
			return err
		}
	}
	return nil
}

// printReply prints a reply in chunks, so that Ctrl-C can interrupt a long one.
func (a *app) printReply(ctx context.Context, spec *command.Spec, reply *resp.Value) error {
	for part := range slices.Chunk(a.formatReply(spec, reply), printChunkBytes) {
		if _, err := a.Out.Write(part); err != nil {
			return err
		}
		if a.OutTerminal && len(part) == printChunkBytes && ctx.Err() != nil {
			return a.connectionLost(ctx, spec, ctx.Err())
		}
	}
	return nil
}

// isBlocking reports whether spec is a blocking command. Such a command has its own timeout
// argument.
func isBlocking(spec *command.Spec) bool {
	return spec != nil && spec.Flags&command.FlagBlocking != 0
}

// hasEffects reports whether a command can modify data or settings, or affect other clients.
func hasEffects(spec *command.Spec) bool {
	if spec == nil { // assume so, since a newer server may know the command
		return true
	}
	return spec.Access.Changes() && spec.Tag != command.TagMonitor
}

// connectionLost closes the connection after a command failed to get a reply, and returns the error
// to show the user. The exit code depends on why the reply is missing and on whether the command
// could have taken effect.
func (a *app) connectionLost(ctx context.Context, spec *command.Spec, cause error) error {
	r := &a.remote
	is := func(tag command.Tag) bool { return spec != nil && spec.Tag == tag }
	queuing := r.inMulti && !is(command.TagExec)
	wasInTransaction := r.inTransaction()
	r.close()
	timedOut := errors.Is(cause, os.ErrDeadlineExceeded)
	interrupted := ctx.Err() != nil
	closedByServer := !timedOut && !interrupted
	if is(command.TagShutdown) && !queuing && closedByServer {
		return nil // a server that shuts down does not reply
	}
	e := &explanation{Exit: exitUnreachable, Status: "UNAVAILABLE", endsScript: true}
	e.Message = fmt.Sprintf("the connection to %s was lost: %s", r.address, rootCause(cause))
	safeToInterrupt := (isBlocking(spec) || !hasEffects(spec)) && !wasInTransaction
	switch {
	case interrupted && safeToInterrupt:
		return ctx.Err()
	case interrupted:
		e.Exit = exitInterrupted
		e.Message = "interrupted"
	case timedOut:
		e.Exit = exitBusy
		e.Status = "TIMEOUT"
		e.Message = fmt.Sprintf("no reply from %s within %s", r.address, a.timeout)
	}
	switch {
	case hasEffects(spec) && !queuing:
		e.Exit = exitUnknown
		e.Status = "UNKNOWN_OUTCOME"
		e.Message += "; the command may or may not have taken effect"
	case wasInTransaction:
		e.Message += "; the transaction was discarded"
	}
	return e
}

// replyError converts an error reply from the server into an error for the user. words is the
// command that failed, or nil if the failure occurred during connection setup.
func (s *session) replyError(text string, words []string) *explanation {
	class := resp.ServerError(text).Class()
	e := &explanation{Exit: exitError, Status: class, Message: printable(text), isReply: true}
	e.endsScript = words == nil || setsState(words)
	switch {
	// UnknownText leaves a message unchanged only if it already says that the outcome is unknown.
	case wire.UnknownText(text) == text:
		e.Exit = exitUnknown
	case class == "NOAUTH" || class == "WRONGPASS":
		e.Exit = exitDenied
		e.Hint = loginHint
		if s.prompting {
			e.Hint = "log in with: AUTH USER PASSWORD"
		}
	case class == "NOPERM":
		e.Exit = exitDenied
	case slices.Contains([]string{"BUSY", "CLUSTERDOWN", "LOADING", "MISCONF", "NOREPLICAS", "OOM", "TRYAGAIN"}, class):
		e.Exit = exitBusy
	case class == "CROSSSLOT":
		e.Hint = "the keys must share a hash tag, such as {tag}"
	case words == nil:
	case strings.HasPrefix(text, "ERR unknown command"):
		e.Hint = s.similarCommands(words[0])
	case strings.HasPrefix(text, "ERR wrong number of arguments"), text == "ERR syntax error":
		if spec, _ := specOf(words); spec != nil && len(spec.Subs) > 0 {
			e.Hint = "help " + spec.Name + " lists the subcommands"
		} else if spec != nil {
			e.Hint = "usage: " + usageOf(spec)
		}
	}
	return e
}
