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

// If the -redis flag is set, the cases in testdata/conformance run against a real Redis server
// instead of an Executor. This flushes databases 0 and 1 of that server. Add -rewrite to record the
// server's replies as the expected output. If the server supports only one database, pass the
// addresses of two servers, separated by a comma.
var redisAddr = flag.String("redis", "", "address of a Redis server to run the conformance cases against")

// conn is the target of a conformance test, which is either an Executor or a real Redis server.
// Line executes an inline command and returns the raw reply.
type conn interface {
	Line(line string) string
	Advance(d time.Duration)
}

// Conformance runs each file in testdata/conformance on both a RESP2 and a RESP3 connection, each
// with its own data. The files support these directives:
//
//	run       Each input line is a command, quoted like an inline command.
//	          Each output line is the RESP2 reply, followed by " | " and the
//	          RESP3 reply if the two differ.
//	advance   Advances both clocks by the duration given as the argument.
func Conformance(t *testing.T, table *command.Table) {
	datadriven.Walk(t, "testdata/conformance", func(t *testing.T, path string) {
		// The numbers 2 and 3 are RESP versions. The RESP3 executor also exercises compression.
		conns := [2]conn{New(t, table, 2), NewCompressing(t, table, 3)}
		long := longValues{New(t, table, 3), NewCompressing(t, table, 3)}
		if *redisAddr != "" {
			conns = [2]conn{dialRedis(t, 2), dialRedis(t, 3)}
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "advance":
				elapsed, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				long.plain.Advance(elapsed)
				long.compressing.Advance(elapsed)
				conns[0].Advance(elapsed)
				// Advancing a real server means sleeping, which must happen only once.
				if _, isRedis := conns[1].(*redisConn); !isRedis {
					conns[1].Advance(elapsed)
				}
				return ""
			case "run":
				var out strings.Builder
				for line := range strings.Lines(d.Input) {
					line = strings.TrimSuffix(line, "\n")
					long.compare(t, line)
					resp2 := conns[0].Line(line)
					resp3 := conns[1].Line(line)
					out.WriteString(strconv.Quote(resp2))
					if resp2 != resp3 {
						out.WriteString(" | " + strconv.Quote(resp3))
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

// longValues checks that compression does not affect replies. It runs the commands of a conformance
// file again, with values that are long enough to be compressed.
type longValues struct{ plain, compressing *Executor }

// compare executes line with and without compression, and fails the test if the replies differ. If
// the last argument may be a value, compare also executes a variant of the line in which that
// argument is 150 to 1200 bytes longer. MEMORY USAGE is exempt, because its reply depends on
// compression.
func (l longValues) compare(t *testing.T, line string) {
	lines := []string{line}
	if strings.Count(line, " ") >= 2 {
		// The line's length selects one of four sizes, so the choice varies but is reproducible.
		lines = append(lines, line+strings.Repeat("-long", 30<<(len(line)%4)))
	}
	for _, line := range lines {
		got, want := l.compressing.Line(line), l.plain.Line(line)
		if got != want && !strings.HasPrefix(strings.ToLower(line), "memory usage") {
			t.Fatalf("%.80s: the reply with compression is %.80q, want %.80q", line, got, want)
		}
	}
}

// redisConn is a connection to a real Redis server.
type redisConn struct {
	t testing.TB
	c net.Conn
	r *bufio.Reader
}

// dialRedis connects to the server given by -redis, using RESP version proto, and flushes its
// database. The RESP2 and RESP3 connections get separate databases, or separate servers if two are
// given.
func dialRedis(t testing.TB, proto int) *redisConn {
	addr, secondAddr, twoServers := strings.Cut(*redisAddr, ",")
	if twoServers && proto == 3 {
		addr = secondAddr
	}
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	rc := &redisConn{t: t, c: c, r: bufio.NewReader(c)}
	rc.Line(fmt.Sprintf("HELLO %d", proto))
	if !twoServers {
		rc.Line(fmt.Sprintf("SELECT %d", proto-2))
	}
	rc.Line("FLUSHDB")
	return rc
}

// Advance sleeps for d, because the clock of a real Redis server cannot be controlled.
func (rc *redisConn) Advance(d time.Duration) { <-time.After(d) }

// Line sends the command as a RESP array, as client libraries do, because some versions of Redis do
// not accept arbitrary bytes in inline commands.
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
		part, err := rc.r.ReadString('\n') // every reply ends with a line break
		if err != nil {
			rc.t.Fatal(err)
		}
		reply += part
		if _, _, complete := resp.CutValue([]byte(reply)); complete {
			return reply
		}
	}
}

// WalkConformance calls run in a subtest for each conformance file of every data type. dir is the
// directory of package types.
func WalkConformance(t *testing.T, dir string, run func(t *testing.T, path string)) {
	common, _ := filepath.Glob(filepath.Join(dir, "testdata", "conformance", "*.txt"))
	perType, _ := filepath.Glob(filepath.Join(dir, "*", "testdata", "conformance", "*.txt"))
	if len(common) == 0 || len(perType) == 0 {
		t.Fatalf("found no conformance files in %s", dir)
	}
	for _, path := range append(common, perType...) {
		t.Run(filepath.Base(path), func(t *testing.T) { run(t, path) })
	}
}
