package commandtest

import (
	"bufio"
	"flag"
	"fmt"

	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// With -redis, the cases of testdata/conformance run against a real Redis instead, and flush its databases 0 and 1.
// Add -rewrite to record its replies, which is where the expected ones come from. For servers with one database,
// pass two addresses, separated by a comma.
var redisAddr = flag.String("redis", "", "address of a Redis to check the conformance cases against")

// conn executes one command line and returns the reply's bytes.
type conn interface {
	Line(line string) string
	Advance(d time.Duration)
}

// Conformance runs each file in testdata/conformance twice, on a RESP2 and on a RESP3 connection
// with separate data. Directives:
//
//	run       each input line is a command, quoted as inline commands are; each
//	          output line is its reply, and behind " | " the reply in RESP3
//	          where that differs
//	advance   the argument is a duration by which both clocks advance
func Conformance(t *testing.T, table *command.Table) {
	datadriven.Walk(t, "testdata/conformance", func(t *testing.T, path string) {
		conns := [2]conn{New(t, table, 2), NewCompressing(t, table, 3)}
		long := longValues{New(t, table, 3), NewCompressing(t, table, 3)}
		if *redisAddr != "" {
			conns = [2]conn{dialRedis(t, 2), dialRedis(t, 3)}
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "advance":
				by, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				long.plain.Advance(by)
				long.compressing.Advance(by)
				conns[0].Advance(by)
				if _, real := conns[1].(*redisConn); !real {
					conns[1].Advance(by)
				}
				return ""
			case "run":
				var out strings.Builder
				for line := range strings.Lines(d.Input) {
					line = strings.TrimSuffix(line, "\n")
					long.compare(t, line)
					two := conns[0].Line(line)
					three := conns[1].Line(line)
					out.WriteString(strconv.Quote(two))
					if two != three {
						out.WriteString(" | " + strconv.Quote(three))
					}
					out.WriteByte('\n')
				}
				return out.String()
			}
			d.Fatalf(t, "unknown directive %s", d.Cmd)
			return ""
		})
	})
}

// longValues repeats the commands of a conformance file with values that are long enough to be compressed.
type longValues struct{ plain, compressing *Executor }

// compare executes a line with and without compression. It repeats a line that may end with a value, and makes that
// value longer. The replies must be the same.
func (l longValues) compare(t *testing.T, line string) {
	lines := []string{line}
	if strings.Count(line, " ") >= 2 {
		lines = append(lines, line+strings.Repeat("-long", 30<<(len(line)%4)))
	}
	for _, line := range lines {
		got, want := l.compressing.Line(line), l.plain.Line(line)
		if got != want && !strings.HasPrefix(strings.ToLower(line), "memory usage") {
			t.Fatalf("%.80s: the reply with compression is %.80q, want %.80q", line, got, want)
		}
	}
}

// redisConn is a connection to a real Redis.
type redisConn struct {
	t testing.TB
	c net.Conn
	r *bufio.Reader
}

func dialRedis(t testing.TB, proto int) *redisConn {
	addr, other, two := strings.Cut(*redisAddr, ",")
	if two && proto == 3 {
		addr = other
	}
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	rc := &redisConn{t: t, c: c, r: bufio.NewReader(c)}
	rc.Line(fmt.Sprintf("HELLO %d", proto))
	if !two {
		rc.Line(fmt.Sprintf("SELECT %d", proto-2))
	}
	rc.Line("FLUSHDB")
	return rc
}

// Advance waits: a real Redis has its own clock.
func (rc *redisConn) Advance(d time.Duration) { <-time.After(d) }

// Line sends the command as an array, as libraries do: inline commands cannot
// hold every byte in every version.
func (rc *redisConn) Line(line string) string {
	p := resp.Parser{Limits: resp.DefaultLimits()}
	args, _, err := p.Next([]byte(line+"\r\n"), nil)
	if err != nil || len(args) == 0 {
		rc.t.Fatalf("parsing %q: got %d arguments and error %v, want a command", line, len(args), err)
	}
	if _, err := rc.c.Write(resp.AppendCommand(nil, args)); err != nil {
		rc.t.Fatal(err)
	}
	for reply := ""; ; {
		more, err := rc.r.ReadString('\n') // every reply ends with a line break
		if err != nil {
			rc.t.Fatal(err)
		}
		reply += more
		if _, _, complete := resp.CutValue([]byte(reply)); complete {
			return reply
		}
	}
}

// WalkConformance runs a subtest for each conformance file of all types. dir is the folder of
// package types.
func WalkConformance(t *testing.T, dir string, run func(t *testing.T, path string)) {
	common, _ := filepath.Glob(filepath.Join(dir, "testdata", "conformance", "*.txt"))
	ofTypes, _ := filepath.Glob(filepath.Join(dir, "*", "testdata", "conformance", "*.txt"))
	if len(common) == 0 || len(ofTypes) == 0 {
		t.Fatalf("%s has no conformance files", dir)
	}
	for _, path := range append(common, ofTypes...) {
		t.Run(filepath.Base(path), func(t *testing.T) { run(t, path) })
	}
}
