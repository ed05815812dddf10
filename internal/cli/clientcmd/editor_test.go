//go:build integration || long

package clientcmd

import (
	"bufio"
	"io"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPendingText_EndsBeforeTheNextEditingCommand(t *testing.T) {
	terminal := &rawTerminal{input: bufio.NewReader(strings.NewReader("set k é1\rget\x1b[Dab\xc3"))}
	var got []string
	for key, err := terminal.GetKey(); err == nil; key, err = terminal.GetKey() {
		got = append(got, key+"|"+terminal.pendingText())
	}
	want := []string{"s|et k é1", "\r|", "g|et", "\x1b[D|", "a|b", "\ufffd|"}
	if !slices.Equal(got, want) {
		t.Errorf("the keystrokes and their pending texts are %q, want %q", got, want)
	}
}

// The editor redraws the whole line once per keystroke, so a paste must count as a single keystroke.
func TestPendingText_JoinsThePiecesOfALongPaste(t *testing.T) {
	line := "set k " + strings.Repeat("東京\u00a0é", 30_000)
	terminal := &rawTerminal{input: bufio.NewReader(strings.NewReader(line + "\r")), pasteGap: time.Hour}
	key, _ := terminal.GetKey()
	if got := key + terminal.pendingText(); got != line {
		t.Errorf("the first keystroke inserts %d bytes, want all %d", len(got), len(line))
	}
}

func TestPendingText_LosesNothingThatArrivesAfterAPause(t *testing.T) {
	input, keyboard := io.Pipe()
	terminal := &rawTerminal{input: bufio.NewReader(input)}
	var got string
	for _, piece := range []string{"ab\xc3", "\xa9cd", "\r"} {
		go io.WriteString(keyboard, piece)
		key, _ := terminal.GetKey()
		got += key + terminal.pendingText()
	}
	if want := "abécd\r"; got != want {
		t.Errorf("the editor received %q, want %q", got, want)
	}
}
