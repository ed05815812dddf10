//go:build integration || long

package clientcmd

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// A deafConn loses its replies once it has sent a request that contains "mine", while isDeaf is set.
type deafConn struct {
	net.Conn
	isDeaf *atomic.Bool
	loses  atomic.Bool
}

func (c *deafConn) Write(b []byte) (int, error) {
	c.loses.CompareAndSwap(false, c.isDeaf.Load() && bytes.Contains(b, []byte("mine")))
	return c.Conn.Write(b)
}

func (c *deafConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.loses.Load() {
		return 0, net.ErrClosed
	}
	return n, err
}

func TestLoad_ReportsWhatABatchWithAnUnknownOutcomeDid(t *testing.T) {
	w := serve(t)
	var isDeaf atomic.Bool
	db, err := client.Open(t.Context(), client.Options{
		Addresses: []string{w.env["VEGA_ADDR"]},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return &deafConn{Conn: conn, isDeaf: &isDeaf}, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	text := jsonLine("theirs", "new") + jsonLine("mine", "1") + `{"key":"h","type":"hash","value":{"a":1}}`
	// Each row holds the counts of loaded, present and unknown records.
	for retries, want := range map[bool][3]int64{true: {2, 1, 0}, false: {0, 0, 3}} {
		w.run(t, "flushall")
		w.run(t, "set", "theirs", "old")
		isDeaf.Store(true)
		in, _ := loader.NewInput(strings.NewReader(text), loader.Options{})
		var p loader.Progress
		err := loader.Load(t.Context(), in, loader.LoadOptions{
			Store: func(ctx context.Context, batch []loader.Record, fail func(int, error)) error {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				defer isDeaf.Store(false)
				return loader.StoreIn(db, true)(ctx, batch, fail)
			},
			Retry:       func(_ error, attempt int) (time.Duration, bool) { return 0, retries && attempt < 30 },
			Concurrency: 1,
		}, &p)
		if got := [3]int64{p.Loaded.Load(), p.Present.Load(), p.Unknown.Load()}; got != want {
			t.Errorf("with retries = %v, Load() = %v with the counts %v, want %v", retries, err, got, want)
		}
	}
}

func TestLoad_ResumesAcrossFiles(t *testing.T) {
	w := serve(t)
	dir := t.TempDir()
	a := writeTempFile(t, dir, "a.jsonl", jsonLine("a", "1")+jsonLine("b", "1"))
	b := writeTempFile(t, dir, "b.jsonl", jsonLine("c", "1")+"bad\n")
	c := writeTempFile(t, dir, "c.jsonl", jsonLine("e", "1"))
	w.run(t, "load", a, b, c).want(t, exitError, "", "~repeat the command with --skip 3")
	writeTempFile(t, dir, "b.jsonl", jsonLine("c", "1")+jsonLine("d", "1"))
	w.run(t, "load", a, b, c, "--skip", "3").want(t, exitOK, "", "~")
	w.run(t, "dbsize").want(t, exitOK, "5\n", "")
	w.run(t, "load", a, "--skip", "3").want(t, exitError, "", "~beyond the end")
	w.stdin = "bad\n"
	w.run(t, "load", "-", "--format", "jsonl", "--on-error", "skip").want(t, exitError, "", "~nothing was stored")
}

func TestLoad_RunsEachCommandOnce(t *testing.T) {
	w := serve(t)
	load := func(text string, args ...string) result {
		w.stdin = text
		return w.run(t, append([]string{"load", "-", "--format", "resp"}, args...)...)
	}
	const begin = "SELECT 3\n" + incrN + "MULTI\n" + incrN
	load(begin).want(t, exitError, "", "~inside this transaction, which was not sent; to resume, repeat the command with --skip 2")
	load(begin+"EXEC", "--skip", "3").want(t, exitError, "", "~would split the transaction in line 7")
	load(begin+"EXEC", "--skip", "2").want(t, exitOK, "", "~ran 3 commands")
	w.run(t, "-n", "3", "get", "n").want(t, exitOK, "2\n", "")

	// The command behind a failed one has already been sent, so resuming must not repeat it.
	load("LPUSH n x\nINCR n\n", "-n", "3").want(t, exitError, "", "~--skip 2")
	// Nothing runs after a failed SELECT, or after an array that is too short for its values.
	for _, text := range []string{"SELECT 99\nFLUSHDB\n", "MULTI\nSELECT 99\nFLUSHDB\nEXEC\n",
		"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n$7\r\nFLUSHDB\r\n", "AUTH me wrong\nFLUSHDB\n"} {
		load(text, "-n", "3", "--on-error", "skip").want(t, exitError, "", "~")
	}
	w.run(t, "-n", "3", "get", "n").want(t, exitOK, "3\n", "")
	load("INCR m\nBLPOP q 0\nINCR m\n", "--timeout", "1s").want(t, exitUnknown, "", "~may have run")
}

func TestLoad_ReportsWhatTransactionsDid(t *testing.T) {
	w := serve(t)
	load := func(text string, args ...string) result {
		w.stdin = text
		return w.run(t, append([]string{"load", "-", "--format", "resp"}, args...)...)
	}
	const transaction = "MULTI\nINCR n\nEXEC\n"
	const guarded = "WATCH s\nSET s text\n" + transaction
	load(guarded).want(t, exitError, "", "~a watched key changed")
	load(guarded, "--skip", "1").want(t, exitError, "", "~a watched key changed")
	load("MULTI\nINCR n\n"+transaction).want(t, exitError, "", "~is an EXEC missing?")
	w.run(t, "exists", "n").want(t, exitOK, "0\n", "")
	// A WATCH ends with its transaction, even if both are skipped.
	load(guarded+"SET s text\n"+transaction, "--skip", "5").want(t, exitOK, "", "~ran 4 commands")

	load("MULTI\nINCR n\nINCR s\nEXEC\n", "--on-error", "skip").
		want(t, exitOK, "", "~took effect, except for 1 of its commands; command 2 after MULTI")
	w.run(t, "get", "n").want(t, exitOK, "2\n", "")
	load("SELECT 0\nINCR s\n", "--on-error", "skip").want(t, exitError, "", "~nothing was stored")
}

func TestLoad_DoesNotSkipCommandsOnAFullServer(t *testing.T) {
	w := serve(t)
	w.run(t, "set", "big", strings.Repeat("x", 4<<20))
	w.run(t, "config", "set", "maxmemory", "1mb").want(t, exitOK, "OK\n", "")
	w.stdin = "GET n\nINCR n\nMULTI\nINCR n\nEXEC\n"
	args := []string{"load", "-", "--format", "resp", "--on-error", "skip"}
	w.run(t, args...).want(t, exitError, "", "~repeat the command with --skip 1")
	w.run(t, "del", "big")
	w.run(t, append(args, "--skip", "1")...).want(t, exitOK, "", "~ran 4 commands")
	w.run(t, "get", "n").want(t, exitOK, "2\n", "")
}
