//go:build integration || long

package embedded

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// bubble.Test runs a test on a simulated clock and network. startUnreplicated starts two nodes that
// each hold the only replica of two partitions, so each must forward requests for the other half of
// the keys. A router is a separate server that stores no data and forwards requests to the nodes.
// dialRESP3 connects and runs any setup commands that follow the address. c.SendAll sends a
// pipeline, and c.Until("end") reads replies up to the reply "end".

// monitorNoise matches the parts of a MONITOR line that the test ignores: the timestamp, the
// client's address, the quotes and the line ending.
var monitorNoise = regexp.MustCompile(`^\+\d+\.\d{6} | 127\.0\.0\.1:\d+|"|\r\n`)

// monitorOutput sends a pipeline in database 2 and returns the lines that MONITOR prints for it, in
// a form such as "[2] GET k0". A final "ECHO end" marks the end of the output and is not returned.
func monitorOutput(t *testing.T, addr string, pipeline ...string) (lines []string) {
	monitor := resptest.Dial(t, addr)
	c := dialRESP3(t, addr, "SELECT 2")
	monitor.Send("MONITOR")
	monitor.Receive()
	defer monitor.Close()
	c.SendAll(append(pipeline, "ECHO end")...)
	c.Until("end")
	for {
		line := monitorNoise.ReplaceAllString(monitor.Receive(), "")
		if strings.HasSuffix(line, "ECHO end") || resptest.Lost(line) {
			return lines
		}
		lines = append(lines, line)
	}
}

// MONITOR must print each command that a script calls exactly once, directly after the script's
// EVAL, even if another node executes the script. The test checks a single node, a node of a
// cluster, and a router.
func TestMonitor_ShowsTheCommandsOfScriptsOnceAndInOrderWhereverTheyRun(t *testing.T) {
	t.Parallel()
	const (
		incr   = "redis.call('INCR',KEYS[1])"
		across = "redis.call('MSET','a',1,'b',1,'c',1)redis.call('SELECT',5)redis.call('GET','d')"
	)
	bubble.Test(t, func(t *testing.T) {
		cluster := startUnreplicated(t)
		router := inprocess.StartRouter(t, cluster.Addrs())
		for _, addr := range []string{vegadbtest.Start(t).Addr(), cluster.Nodes()[0].Addr(), router.Addr()} {
			var sent, want []string
			// add appends a command to the pipeline, and records the lines expected for the command
			// and for the calls that it makes.
			add := func(command string, calls ...string) {
				sent = append(sent, command)
				want = append(append(want, "[2] "+command), calls...)
			}
			// The scripts need quotes when they are sent, whereas monitorOutput strips all quotes.
			quoted := strings.NewReplacer(incr, `"`+incr+`"`, across, `"`+across+`"`)
			addScripts := func() {
				for i := range 6 {
					add(fmt.Sprint("EVAL ", incr, " 1 k", i), fmt.Sprint("[2 lua] INCR k", i))
				}
				add("EVAL "+across+" 0", "[2 lua] MSET a 1 b 1 c 1", "[5 lua] SELECT 5", "[5 lua] GET d")
				add("GET k0")
			}
			addScripts()
			add("MULTI")
			addScripts()
			add("EXEC")
			got := monitorOutput(t, addr, quoted.Replace(strings.Join(sent, "\r\n")))
			if got, want := strings.Join(got, "\n"), strings.Join(want, "\n"); got != want {
				t.Errorf("MONITOR printed:\n%s\n\nwant:\n%s", got, want)
			}

			// Modifying the watched key aborts the transaction, so "INCR k1" must not appear.
			got = monitorOutput(t, addr, "WATCH k0", "INCR k0", "MULTI", "INCR k1", "EXEC")
			if got := strings.Join(got, " "); !strings.HasSuffix(got, "[2] MULTI [2] EXEC") {
				t.Errorf("MONITOR printed %s for an aborted transaction, want only MULTI and EXEC", got)
			}

			// A call that is rejected must not appear either. This one contains a password.
			got = monitorOutput(t, addr,
				`EVAL "redis.pcall('MIGRATE', 'host', 1, 'k', 0, 1, 'AUTH', 'pass' .. 'word')" 0`)
			if len(got) != 1 {
				t.Errorf("MONITOR printed %s for a command that scripts may not call, want only the EVAL", got)
			}

			got = monitorOutput(t, addr, `EVAL "for i = 1, 9 do redis.call('ECHO', string.rep('x', 300000)) end" 0`)
			// The server limits how much MONITOR output one script produces. Nine calls of 300 kB
			// each exceed the limit, so the output must end with a notice that the rest is omitted.
			if len(got) != 5 || !strings.HasSuffix(got[4], "the rest is left out)") {
				t.Errorf("MONITOR printed %d lines for a script above the limit, want 5, the "+
					"last one truncated", len(got))
			}
		}
	})
}
