//go:build integration || long

package clientcmd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
)

// These tests cover the check command, which runs a workload and verifies that the recorded history
// is consistent. Some run it against an in-process node, and others format hand-built results. In
// the expected output, a leading "~" means "contains", and the harness fixes the seed at 42 (see
// harness_test.go).

func TestCheck_ReportsACorrectServerAsLegal(t *testing.T) {
	w := serve(t)
	file := filepath.Join(t.TempDir(), "history.json")
	r := w.run(t, "check", "--duration", "300ms", "--rate", "0", "--history", file)
	r.want(t, exitOK, "~legal: writes and reads are linearizable\nseed 42\n", "~checking 127.0.0.1:")
	w.run(t, "dbsize").want(t, exitOK, "0\n", "") // the check deleted its keys
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var op lincheck.Op
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		if err := json.Unmarshal(lines.Bytes(), &op); err != nil || !strings.HasPrefix(op.Key, "check:42-") {
			t.Fatalf("decoding a line of the history returned %v and %+v, want a key with the run's prefix", err, op)
		}
	}
	if op.Key == "" {
		t.Error("the history file contains no operations")
	}
	// With --keep, the keys remain, under the given prefix followed by the seed.
	w.run(t, "check", "--duration", "100ms", "--keep", "--consistency", "bounded", "--prefix", "mine/").
		want(t, exitOK, "~keys with the prefix mine/42-", "~checking")
	w.run(t, "scan", "--prefix", "mine/42-").want(t, exitOK, "~mine/42-", "")
}

func TestCheck_ReportsTransactionsAsSerializable(t *testing.T) {
	w := serve(t)
	w.run(t, "check", "--transactions", "--duration", "200ms").
		want(t, exitOK, "~legal: transactions are strictly serializable\nseed 42\n", "~checking")
	w.run(t, "dbsize").want(t, exitOK, "0\n", "")
}

func TestCheck_IllegalTransactionsSetTheExitCode(t *testing.T) {
	r := &checker.Result{
		// The empty single-key history is legal, so only the transactions can cause the failure.
		Promised: lincheck.Check(nil, lincheck.Options{}),
		Transactions: &checker.TransactionReport{
			Verdict:  lincheck.Illegal,
			Forms:    map[string]checker.Counts{"MSET": {OK: 2}, "RENAME": {Failed: 1}},
			Problems: []listappend.Problem{{Anomaly: listappend.Lost, Text: "a lacks 1"}},
		},
	}
	f := &checkFlags{consistency: "linearizable", judge: judgeLevel}
	const want = `transactions: 2 ok, 1 failed, 0 with unknown outcome
not checked because they never succeeded: RENAME
illegal: violated the guarantee that transactions are strictly serializable
lost value: a lacks 1
`
	if text := checkText(f, r, style{}); !strings.Contains(text, want) {
		t.Errorf("checkText() = %q, want it to contain %q", text, want)
	}
	if err, ok := f.exitError(r).(*silentError); !ok || err.code != exitCheck {
		t.Errorf("exitError() = %v, want exit code 9", err)
	}
}

// TestCheck_CatchesALostWrite simulates a lost write by deleting one of the callers' keys during
// the check.
func TestCheck_CatchesALostWrite(t *testing.T) {
	w := serve(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Options{Addresses: []string{w.env["VEGA_ADDR"]}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	deleteErr := make(chan error, 1)
	go func() { deleteErr <- deleteOne(ctx, c) }()
	html := filepath.Join(t.TempDir(), "history.html")
	r := w.run(t, "check", "--duration", "500ms", "--rate", "0", "--keys", "1", "--html", html)
	if err := <-deleteErr; err != nil {
		t.Fatal(err)
	}
	r.want(t, exitCheck, "~illegal: violated the guarantee that writes and reads are linearizable", "~checking")
	if !strings.Contains(r.out, "keys with the prefix check:42-") {
		t.Errorf("output does not say that the keys were kept for inspection:\n%s", r.out)
	}
	if text, err := os.ReadFile(html); err != nil || !bytes.Contains(text, []byte("<html")) {
		t.Errorf("reading the visualization returned %v and %.100s, want HTML", err, text)
	}
}

// deleteOne deletes the first counter that it finds. The next increment of that counter exposes the
// loss.
func deleteOne(ctx context.Context, c *client.Client) error {
	for {
		for e, err := range c.Scan(ctx, client.WithPrefix("check:"), client.WithKeysOnly()) {
			if err != nil {
				return err
			}
			if key := string(e.Key); strings.Contains(key, "counter-") {
				_, err := c.Delete(ctx, key)
				return err
			}
		}
	}
}

func TestCheck_ReportsAVerdictAfterCtrlC(t *testing.T) {
	w := serve(t)
	ctx, interrupt := context.WithCancel(t.Context())
	var out, errOut bytes.Buffer
	env := w.newEnv(&out, &errOut, []string{"--json", "check", "--duration", "0", "--consistency", "session"})
	env.Interruptible = func(context.Context) (context.Context, context.CancelFunc) { return ctx, interrupt }
	time.AfterFunc(300*time.Millisecond, interrupt)
	code := Run(t.Context(), env)
	var r struct {
		Verdict        string
		Promised       lincheck.Report
		AsLinearizable *lincheck.Report `json:"as_linearizable"`
	}
	if err := json.Unmarshal(out.Bytes(), &r); err != nil || code != exitOK || r.Verdict != "legal" || r.Promised.Ops == 0 || r.AsLinearizable == nil {
		t.Errorf("interrupted check: exit code %d, decoding error %v; want exit code 0 and a legal verdict\n%s%s",
			code, err, out.String(), errOut.String())
	}
}

func TestCheck_RejectsInvalidFlags(t *testing.T) {
	for _, c := range []struct{ flag, value, text string }{
		{"--consistency", "eventual", "~use linearizable, lease, session, bounded or local"},
		{"--judge", "me", "~use level or linearizable"},
		{"--callers", "0", "~from 1 to 1000"},
		{"--keys", "-1", "~from 1 to 10000"},
		{"--rate", "-1", "~must not be negative"},
	} {
		testEnv{}.run(t, "check", c.flag, c.value).want(t, exitUsage, "", c.text)
	}
}

// A stale read is legal at the local level, but is not linearizable. The report must show both
// findings, and --judge must decide which of them sets the exit code.
func TestCheck_ReportsStaleReadsAtAWeakLevel(t *testing.T) {
	// Call and Return are timestamps. Client 0 writes "a" and then "b", and client 1 still reads
	// "a" after both writes have returned.
	stale := lincheck.History{
		{Client: 0, Kind: lincheck.Put, Key: "k", Value: "a", Call: 1, Return: 2, Reply: lincheck.Reply{Outcome: lincheck.OK, Version: 1}},
		{Client: 0, Kind: lincheck.Put, Key: "k", Value: "b", Call: 3, Return: 4, Reply: lincheck.Reply{Outcome: lincheck.OK, Version: 2}},
		{Client: 1, Kind: lincheck.Get, Key: "k", Level: lincheck.Local, Call: 5, Return: 6, Reply: lincheck.Reply{Outcome: lincheck.OK, Found: true, Got: "a", Version: 1}},
	}
	strict := lincheck.Check(stale.AsLinearizable(), lincheck.Options{})
	r := &checker.Result{History: stale, Promised: lincheck.Check(stale, lincheck.Options{}), AsLinearizable: &strict}
	f := &checkFlags{consistency: "local", judge: judgeLevel}
	text := checkText(f, r, style{})
	for _, part := range []string{"legal: writes are linearizable, and reads return values that were written\n",
		"not linearizable, which is allowed for local reads. Example:\n", `client 1: get k → "a", version 1`} {
		if !strings.Contains(text, part) {
			t.Errorf("checkText() does not contain %q:\n%s", part, text)
		}
	}
	if err := f.exitError(r); err != nil {
		t.Errorf("exitError() with --judge level = %v, want nil", err)
	}
	f.judge = judgeStrict
	if err, ok := f.exitError(r).(*silentError); !ok || err.code != exitCheck {
		t.Errorf("exitError() with --judge linearizable = %v, want exit code 9", err)
	}
	r.AsLinearizable = nil
	// If a key could not be read at the end of the run, the verdict is undecided.
	r.Unread = 1
	if err, ok := f.exitError(r).(*silentError); !ok || err.code != exitUndecided {
		t.Errorf("exitError() with an unread key = %v, want exit code 11", err)
	}
}
