//go:build integration || long

package server_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// This test runs the conformance cases, which are data files in package types that list commands
// with their expected replies. WalkConformance visits each file. The commands go through real
// client sessions, in both RESP2 and RESP3. harness.Policies lists three configurations (in memory,
// fsync on every write, and fsync every second), because replies follow a different code path in
// each.
//
// The output has one line per command, which is the quoted RESP2 reply, followed by " | " and the
// RESP3 reply if that differs. For example, GET on a missing key produces:
//
//	"$-1\r\n" | "_\r\n"
//
// The "advance" directive moves the fake clock forward, so that a case can test expiration.
func TestConformance_SessionRepliesMatchRedis(t *testing.T) {
	t.Parallel()
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			commandtest.WalkConformance(t, "../types", func(t *testing.T, path string) {
				// Use a separate server for each protocol version, so that both see the same data.
				conns := [2]*harness.Conn{}
				for i := range conns {
					if o.FS != nil {
						o.FS = vfs.NewMem()
					}
					conns[i] = harness.New(t, o).Connect()
					conns[i].Do(fmt.Sprintf("HELLO %d", i+2))
				}
				datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
					if d.Cmd == "advance" {
						duration, err := time.ParseDuration(d.CmdArgs[0].Key)
						if err != nil {
							d.Fatalf(t, "%v", err)
						}
						conns[0].Harness.Clock.Advance(duration)
						conns[1].Harness.Clock.Advance(duration)
						return ""
					}
					var out strings.Builder
					for line := range strings.Lines(d.Input) {
						line = strings.TrimSuffix(line, "\n") + "\r\n"
						resp2 := conns[0].Exchange(line)
						resp3 := conns[1].Exchange(line)
						out.WriteString(strconv.Quote(resp2))
						if resp2 != resp3 {
							out.WriteString(" | " + strconv.Quote(resp3))
						}
						out.WriteByte('\n')
					}
					return out.String()
				})
			})
		})
	}
}
