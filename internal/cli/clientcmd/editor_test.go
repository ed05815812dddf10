package clientcmd

import (
	"bufio"
	"slices"
	"strings"
	"testing"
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
