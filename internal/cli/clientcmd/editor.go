package clientcmd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nyaosorg/go-readline-ny"
	"github.com/nyaosorg/go-readline-ny/keys"
	"golang.org/x/term"
)

// editorHooks supplies the shell's line editor with history, completion and hints.
type editorHooks struct {
	history *lineHistory
	// complete returns the candidates for the word that ends at the cursor, along with the text
	// that precedes that word.
	complete func(beforeCursor string) (head string, candidates []string)
	// hint, if not nil, returns the text to display after the end of the line.
	hint func(line string) string
}

// lineEditor reads a line from the terminal. It returns io.EOF if the user presses Ctrl-D and
// errLineAborted if the user presses Ctrl-C.
type lineEditor func(prompt string) (string, error)

// maxHintedLine is the length of the longest line that has a hint, which requires parsing the line.
const maxHintedLine = 4 << 10

var errLineAborted = errors.New("line aborted")

// newLineEditor returns an editor for the process's terminal. The terminal is in raw mode only
// while the user is typing a line, so that Ctrl-C is delivered as a signal while a command is
// running.
func newLineEditor(aids editorHooks) lineEditor {
	input := bufio.NewReader(os.Stdin)
	// Without a capable terminal, fall back to reading plain lines.
	if os.Getenv("TERM") == "dumb" || !isTerminal(os.Stdout) {
		return func(prompt string) (string, error) {
			_, _ = io.WriteString(os.Stderr, prompt) // input still works without the prompt
			line, err := input.ReadString('\n')
			return strings.TrimRight(line, "\r\n"), err
		}
	}
	terminal := &rawTerminal{input: input, pasteGap: 20 * time.Millisecond}
	editor := &readline.Editor{History: aids.history, Tty: terminal}
	// The editor redraws the line after every keystroke, so pasted text is inserted in bulk.
	editor.AfterCommand = func(b *readline.Buffer) {
		if text := terminal.pendingText(); text != "" {
			b.InsertAndRepaint(text)
		}
	}
	editor.LineFeedWriter = func(_ readline.Result, w io.Writer) (int, error) {
		return io.WriteString(w, "\r\n")
	}
	editor.OnAfterRender = func(b *readline.Buffer, width int) {
		if aids.hint != nil && b.Cursor == len(b.Buffer) && width > 1 && len(b.Buffer) <= maxHintedLine {
			_, _ = b.Out.WriteString(style{on: true}.dim(shorten(aids.hint(b.String()), width)))
		}
	}
	// Terminals send Tab as Ctrl-I.
	editor.BindKey(keys.CtrlI, readline.AnonymousCommand(func(_ context.Context, b *readline.Buffer) readline.Result {
		completeWord(b, aids.complete)
		return readline.CONTINUE
	}))
	// Enter and Ctrl-C erase the hint first, so that it does not remain on the screen as if it had
	// been typed.
	for key, result := range map[keys.Code]readline.Result{
		keys.CtrlM: readline.ENTER, keys.CtrlJ: readline.ENTER, keys.CtrlC: readline.INTR,
	} {
		editor.BindKey(key, readline.AnonymousCommand(func(ctx context.Context, b *readline.Buffer) readline.Result {
			readline.CmdEndOfLine.Call(ctx, b)
			_, _ = b.Out.WriteString("\x1b[K") // erase the hint
			return result
		}))
	}
	return func(prompt string) (string, error) {
		editor.PromptWriter = func(w io.Writer) (int, error) { return io.WriteString(w, prompt) }
		line, err := editor.ReadLine(context.Background())
		if errors.Is(err, readline.CtrlC) {
			return "", errLineAborted
		}
		return line, err
	}
}

// completeWord extends the word before the cursor to the longest common prefix of the candidates.
// If that would add nothing, it lists the candidates instead.
func completeWord(b *readline.Buffer, complete func(string) (string, []string)) {
	before := b.SubString(0, b.Cursor)
	head, candidates := complete(before)
	if len(candidates) == 0 {
		return
	}
	common := candidates[0]
	for _, c := range candidates {
		for !strings.HasPrefix(c, common) {
			common = common[:len(common)-1]
		}
	}
	// The prefix was shortened byte by byte, so it may end in the middle of a character.
	if common = strings.ToValidUTF8(common, ""); len(head+common) > len(before) {
		b.ReplaceAndRepaint(0, head+common)
		return
	}
	list := "\x1b[K\n" + inColumns(candidates, terminalWidth())
	_, _ = b.Out.WriteString(strings.ReplaceAll(list, "\n", "\r\n"))
	b.RepaintAll()
}

// rawTerminal feeds keystrokes from standard input to the editor. It replaces the library's own
// reader, which garbles long pasted text because it leaves raw mode between reads and splits
// characters at the end of its buffer.
type rawTerminal struct {
	input *bufio.Reader
	saved *term.State // state to restore; nil unless in raw mode
	// inText is set if the last keystroke was a character of text rather than an editing command.
	inText bool
	// pasteGap is the longest pause between two pieces of one pasted text.
	pasteGap time.Duration
	// reading, if not nil, is closed when the read that awaitInput has left running returns. Until
	// then, nothing else may use input.
	reading chan struct{}
}

// isText reports whether r is displayed as a character of its own.
func isText(r rune) bool { return unicode.IsPrint(r) && !unicode.In(r, unicode.Mark, unicode.Sk) }

// pendingText consumes and returns the text that was pasted together with the last keystroke, if
// that keystroke was text too. A terminal delivers a long text in pieces of a few kilobytes, and
// pendingText joins them, because each redraw takes as long as the whole line.
func (t *rawTerminal) pendingText() string {
	if !t.inText {
		return ""
	}
	pending, _ := t.input.Peek(t.input.Buffered()) // cannot fail
	// The editor must attach a leading accent or modifier to the preceding character.
	if first, size := utf8.DecodeRune(pending); size == 0 || !isText(first) {
		return ""
	}
	// A character that has only partly arrived is decoded as utf8.RuneError.
	endsText := func(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) }
	var text strings.Builder
	for {
		end := bytes.IndexFunc(pending, endsText)
		if end < 0 {
			end = len(pending)
		}
		text.Write(pending[:end])
		_, _ = t.input.Discard(end)
		if utf8.FullRune(pending[end:]) || !t.awaitInput() {
			return text.String()
		}
		pending, _ = t.input.Peek(t.input.Buffered())
	}
}

// awaitInput reports whether more input arrives within pasteGap.
func (t *rawTerminal) awaitInput() bool {
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, err = t.input.Peek(t.input.Buffered() + 1)
	}()
	select {
	case <-done:
		return err == nil
	case <-time.After(t.pasteGap):
		t.reading = done
		return false
	}
}

func (t *rawTerminal) IsOpen() bool { return t.saved != nil }

func (t *rawTerminal) Open(func(width, height int)) (err error) {
	t.saved, err = term.MakeRaw(int(os.Stdin.Fd()))
	return err
}

func (t *rawTerminal) Close() error {
	saved := t.saved
	t.saved = nil
	return term.Restore(int(os.Stdin.Fd()), saved)
}

func (t *rawTerminal) Size() (width, height int, err error) {
	width, height = terminalSize()
	return width, height, nil
}

// GetKey returns the next keystroke, which is either one character or an escape sequence.
func (t *rawTerminal) GetKey() (key string, err error) {
	if t.reading != nil {
		<-t.reading
		t.reading = nil
	}
	for {
		r, _, err := t.input.ReadRune()
		if err != nil {
			return "", err
		}
		key += string(r)
		// Keep reading while key is an incomplete escape sequence: an introducer, possibly followed
		// by parameter bytes.
		isParameter := strings.HasPrefix(key, "\x1b[") && r >= '0' && r <= '?'
		if key != "\x1b" && key != "\x1b[" && key != "\x1bO" && !isParameter {
			t.inText = key == string(r) && isText(r)
			return normalizeKey(key), nil
		}
	}
}

// normalizeKey maps the various escape sequences that terminals send for a key to the one that the
// library recognizes.
func normalizeKey(key string) string {
	switch key {
	case "\x1b[1~", "\x1b[7~":
		return string(keys.Home)
	case "\x1b[4~", "\x1b[8~":
		return string(keys.End)
	}
	return strings.Replace(key, "\x1bO", "\x1b[", 1)
}
