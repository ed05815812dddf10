package clientcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file runs a script: the lines of standard input, if that is not a terminal. Nobody watches a
// script, so it stops as soon as its remaining lines might not mean what their author intended.

// maxScriptLine is the maximum length, in bytes, of a line read from a pipe.
const maxScriptLine = 64 << 20

// script executes the lines of standard input. It continues after an error reply, unless later lines
// depend on the failed command. The exit code is determined by the first failure. An open
// transaction is never committed, because the server discards it when the connection closes.
func (a *app) script(ctx context.Context) error {
	lines := bufio.NewScanner(textfile.NewReader(interruptible(ctx, a.In)))
	lines.Buffer(make([]byte, 64<<10), maxScriptLine)
	code := exitOK
	number := 0
	// After a read error, Scan still returns the part of a line that it has.
	for !a.broken && lines.Scan() && lines.Err() == nil && ctx.Err() == nil {
		number++
		words, err := parseScriptLine(lines.Text())
		if err != nil {
			// The following lines may be the rest of a value.
			a.notef("line %d: %v", number, err)
			code = cmp.Or(code, exitUsage)
			a.broken = true
			break
		}
		if len(words) == 0 {
			continue
		}
		if isQuit(words[0]) {
			break
		}
		lineCode := a.runLine(ctx, words)
		if lineCode != exitOK {
			a.notef("  in line %d: %s", number, words[0])
		}
		code = cmp.Or(code, lineCode)
		a.broken = a.broken || lineCode == exitUsage
	}
	if err := lines.Err(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("standard input, line %d: %w", number+1, err)
	}
	if a.broken {
		a.notef("the script stopped at line %d", number)
	}
	if a.remote.inMulti && ctx.Err() == nil {
		a.note("MULTI was not followed by EXEC, so the transaction was discarded")
		code = cmp.Or(code, exitUsage)
	}
	if code != exitOK {
		return &silentError{code}
	}
	return ctx.Err()
}

var (
	// commandWord matches what a line may begin with: a command's name, a count or a flag.
	commandWord = regexp.MustCompile(`^([\w.][\w.:|-]*|-[\w-]+(=.*)?)$`)
	// protocolHeader matches the lines that announce a command and an argument in the Redis protocol.
	protocolHeader = regexp.MustCompile(`^[*$]\d+$`)
)

// parseScriptLine is like splitWords, but also rejects a line that cannot be a single command.
func parseScriptLine(line string) ([]string, error) {
	if err := textfile.CheckLine(line); err != nil {
		return nil, err
	}
	words, err := splitWords(line)
	switch {
	case err != nil:
		return nil, fmt.Errorf(`%w; inside double quotes, write a line break as \n`, err)
	case len(words) == 0 || commandWord.MatchString(words[0]):
		return words, nil
	case protocolHeader.MatchString(words[0]):
		return nil, usagef("the input is in the Redis protocol: use vega-client load --format resp")
	}
	// The word is not quoted, because it may include a password.
	return nil, usagef("the line does not begin with a command%s", textfile.Remark(words[0]))
}

// setsState reports whether words is a command that determines what the following commands mean:
// their database, their user or their transaction.
func setsState(words []string) bool {
	switch strings.ToLower(words[0]) {
	case "select", "auth", "hello", "multi", "watch":
		return true
	}
	return false
}

// checkQueuedSelect tries a SELECT on another connection before a script adds it to a transaction.
// The server would reject it only during EXEC, and then run the rest in the previous database.
func (a *app) checkQueuedSelect(ctx context.Context, words []string) error {
	spec, _ := specOf(words)
	isSelect := spec != nil && spec.Tag == command.TagSelect && len(words) == 2
	if a.prompting || !a.remote.inMulti || !isSelect || slices.Contains(a.selectable, words[1]) {
		return nil
	}
	other, err := a.dial(ctx, a.timeout)
	if err == nil {
		defer other.close()
		defer context.AfterFunc(ctx, other.abort)()
		_, err = other.conn.Do(words...)
	}
	if reply, ok := errors.AsType[resp.ServerError](err); ok {
		return a.replyError(string(reply), words)
	}
	if err != nil {
		e := a.explain(err)
		e.endsScript = true
		return &e
	}
	a.selectable = append(a.selectable, words[1])
	return nil
}

// selectLost returns the error for an EXEC that failed although its transaction contains a SELECT,
// on which the following lines depend.
func (a *app) selectLost(reply *resp.Value, words []string) error {
	e := &explanation{Exit: exitCondition, Status: "ABORTED", Message: "a watched key has changed"}
	if reply.Err() != nil {
		e = a.replyError(string(reply.Bulk), words)
	}
	e.Hint = "the SELECT in this transaction does not apply to the following lines"
	e.endsScript = true
	return e
}
