//go:build integration || long

package clientcmd

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/savedas"
)

func TestScript_MeansTheSameInEveryOrdinaryForm(t *testing.T) {
	w := serve(t)
	w.run(t, "set", "k", "zero").want(t, exitOK, "OK\n", "")
	const script = "# reset\nSELECT 3\nFLUSHDB\nSET k é\nGET k\n"
	for _, w.stdin = range savedas.Ordinary(script) {
		w.run(t).want(t, exitOK, "OK\nOK\nOK\né\n", "")
	}
	for cause, text := range savedas.Ambiguous(script) {
		w.stdin = text
		w.run(t).want(t, exitUsage, "", "~"+cause)
	}
	w.run(t, "get", "k").want(t, exitOK, "zero\n", "")
}

// Each round inserts a fault at a random line of a script. What precedes the fault must be applied,
// except for an open transaction, and nothing that follows it.
func TestScript_StopsAtAFaultAndCommitsNoPartOfATransaction(t *testing.T) {
	faults := []string{
		"INCR o'brien", "SET note \"first\nINCR n\nlast\"", "*2\r\n$4\r\nINCR\r\n$6\r\nINCR n\r", "INCR n\rINCR n",
		"\u200bSELECT 3", "SELECT\u00a03", "SELECT 99", "SELECT three", "SELECT", "AUTH me wrong",
		"HELLO 3 AUTH me wrong", "MULTI now", "cas k 0 -", "--timeut 1s SELECT 3", "PUT k\x00",
	}
	w := serve(t)
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 4 * len(faults) {
		var lines []string
		committed := []int{0} // for each number of lines that have run
		for total := 0; total < 6; {
			size := 1 + random.IntN(3)
			step := slices.Repeat([]string{"INCR n"}, size)
			if size > 1 {
				step = slices.Concat([]string{"MULTI"}, step, []string{"EXEC"})
			}
			lines = append(lines, step...)
			committed = append(committed, slices.Repeat([]int{total}, len(step)-1)...)
			total += size
			committed = append(committed, total)
		}
		at := random.IntN(len(lines))
		w.stdin = strings.Join(slices.Insert(lines, at, faults[round%len(faults)]), "\n")
		w.run(t, "set", "n", "0").want(t, exitOK, "OK\n", "")
		r := w.run(t)
		got := w.run(t, "get", "n").out
		stopped := strings.Contains(r.err, fmt.Sprintf("stopped at line %d\n", at+1))
		if r.code == exitOK || !stopped || got != fmt.Sprintln(committed[at]) {
			t.Errorf("%q: exit code %d, n = %q, stderr %q; want a stop at line %d and n = %d",
				w.stdin, r.code, got, r.err, at+1, committed[at])
		}
	}
}

func TestScript_FailsUnlessItsTransactionsEndAsWritten(t *testing.T) {
	w := serve(t)
	for _, c := range []struct {
		script string
		code   int
		note   string
	}{
		{"MULTI\nSET k 1\n", exitUsage, "the transaction was discarded"},
		{"MULTI\nSET k 1\nquit\nEXEC\n", exitUsage, "the transaction was discarded"},
		{"MULTI\nSET k 1\nMULTI\nSET k 2\nEXEC\n", exitError, "stopped at line 3"},
		{"MULTI\nSELECT 3\nGET\nEXEC\nSET k 1\n", exitError, "stopped at line 4"},
		{"WATCH w\nSET w 1\nMULTI\nSELECT 3\nEXEC\nSET k 1\n", exitCondition, "stopped at line 5"},
		{"MULTI\nSELECT 3\nEXEC\nSET k 1\n", exitOK, ""},
	} {
		w.stdin = c.script
		w.run(t).want(t, c.code, "~", "~"+c.note)
		w.run(t, "exists", "k").want(t, exitOK, "0\n", "")
	}
}

func TestSettings_MeanWhatWasTypedInEveryOrdinaryForm(t *testing.T) {
	w := serve(t)
	w.run(t, "acl", "setuser", "1.10", "on", ">pässword", "+@all").want(t, exitOK, "OK\n", "")
	dir := t.TempDir()
	save := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	w.env["VEGA_CLIENT_CONFIG"] = filepath.Join(dir, "client.toml")
	const settings = "context = 'a'\n[contexts.a]\nuser = 1.10\npassword-file = 'password'\n"
	for form, text := range savedas.Ordinary(settings) {
		save("client.toml", text)
		save("password", savedas.Ordinary("pässword\n")[form])
		w.run(t, "acl", "whoami").want(t, exitOK, "1.10\n", "")
	}
	save("password", "pässword\u00a0\n")
	w.run(t, "ping").want(t, exitDenied, "", "~the password contains the invisible character U+00A0")
	save("password", "")
	w.run(t, "ping").want(t, exitUsage, "", "~is empty")
	w.env["VEGA_USER"] = "1.10\r"
	w.run(t, "ping").want(t, exitUsage, "", "~VEGA_USER contains a carriage return")
	save("client.toml", "contxt = 'a'\n")
	w.run(t, "ping").want(t, exitUsage, "", `~line 1: unknown setting "contxt"`)
}
