package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// interactive handles an invocation without a command. It starts the shell if standard input is a
// terminal, and otherwise runs the input as a script.
func (a *app) interactive(ctx context.Context) error {
	a.shell = true
	a.conn.timeout = a.timeout
	a.conn.hasTimeLimit = a.hasTimeLimit
	if !a.InTerminal {
		return a.script(ctx)
	}
	return a.prompt(ctx)
}

// splitWords splits a line into words using the quoting rules of redis-cli. A line that begins with
// # is a comment and yields no words.
func splitWords(line string) (words []string, err error) {
	if strings.HasPrefix(strings.TrimSpace(line), "#") {
		return nil, nil
	}
	if strings.Contains(line, "\x00") {
		return nil, usagef(`the line contains a NUL byte: write it as "\x00"`)
	}
	parts, ok := resp.SplitWords([]byte(line))
	if !ok {
		return nil, usagef("a closing quote is missing or is not followed by a space")
	}
	for _, part := range parts {
		words = append(words, string(part))
	}
	return words, nil
}

// runLine executes one input line, applying the flags that the shell was started with, and returns
// its exit code.
func (a *app) runLine(ctx context.Context, words []string) int {
	a.broken = false
	times := 1
	if n, err := strconv.Atoi(words[0]); err == nil && n > 0 && len(words) > 1 {
		// A leading number is a count, as in "3 INCR visits".
		times = n
		words = words[1:]
	}
	var flags []string
	if a.json {
		flags = append(flags, "--json")
	}
	if a.noColor {
		flags = append(flags, "--no-color")
	}
	code := exitOK
	for i := 0; i < times && code == exitOK; i++ {
		// Flags and built-in commands go through cobra. Other lines are sent directly, without
		// building a command tree.
		if strings.HasPrefix(words[0], "-") || !isLiteral(a.tree(), words) {
			code = a.run(ctx, slices.Concat(flags, words))
		} else if err := a.send(ctx, words); err != nil {
			code = a.report(err)
		}
	}
	return code
}

func isQuit(word string) bool {
	return strings.EqualFold(word, "quit") || strings.EqualFold(word, "exit")
}

// prompt runs the interactive shell.
func (a *app) prompt(ctx context.Context) error {
	a.prompting = true
	// Connect first, so that a wrong address is reported before the user types a command.
	if err := a.connect(ctx); err != nil {
		return err
	}
	if err := a.printf("vega-client %s. Type a Redis command, help, or quit.\n", version.Build()); err != nil {
		return err
	}
	// From here on, Ctrl-C cancels the current line instead of exiting the shell.
	a.stopInterrupts()
	ctx = a.base
	hooks := editorHooks{history: loadHistory(historyFile(a.Getenv)), complete: a.complete}
	// Without color, a hint would be indistinguishable from typed text.
	if !a.noColor {
		hooks.hint = a.hint
	}
	readLine := a.NewLineEditor(hooks)
	aborted := 0
	for {
		line, err := readLine(a.promptText())
		switch {
		case errors.Is(err, errLineAborted):
			aborted++
			if aborted == 2 {
				a.note("to exit the shell, type quit or press Ctrl-D")
			}
			continue
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("read a line: %w", err)
		}
		aborted = 0
		if !a.handleLine(ctx, hooks.history, line) {
			return nil
		}
	}
}

// promptText returns a prompt that shows the server, the selected database and whether a
// transaction is open, such as "127.0.0.1:8342[3](TX)> ".
func (s *session) promptText() string {
	text := s.remote.address
	if s.conn.database != 0 {
		text += fmt.Sprintf("[%d]", s.conn.database)
	}
	if s.remote.inMulti {
		text += "(TX)"
	}
	return text + "> "
}

// handleLine records one interactive line in the history and executes it. It returns false if the
// shell should exit.
func (a *app) handleLine(ctx context.Context, history *lineHistory, line string) bool {
	words, err := splitWords(line)
	if err == nil && len(words) == 0 {
		return true
	}
	// As in other shells, a line that starts with a space is not saved in the history.
	if !strings.HasPrefix(line, " ") && !mayHavePassword(line) {
		if saveErr := history.add(strings.TrimRight(line, " ")); saveErr != nil && err == nil {
			a.notef("cannot save the history: %v", saveErr)
		}
	}
	if err != nil {
		a.note(err)
		return true
	}
	if isQuit(words[0]) {
		return false
	}
	if strings.EqualFold(words[0], "clear") {
		// Move the cursor to the top left and erase the screen.
		fmt.Fprint(a.Out, "\x1b[H\x1b[2J")
		return true
	}
	lineCtx, stop := a.Interruptible(ctx)
	defer stop()
	begin := a.Now()
	a.runLine(lineCtx, words)
	if took := a.since(begin); took > time.Second && a.ErrTerminal {
		a.notef("(%s)", formatDuration(took))
	}
	return true
}
