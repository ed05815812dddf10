package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests transactions and scripts that copy or compute whole values again and again. The tags
// {a} and {b} belong to different partitions.

// inEachForm returns a transaction and a script that run the given commands. Both reply with an array
// that has one element per command.
func inEachForm(commands []string) []string {
	script := "local replies = {} for i, line in ipairs(ARGV) do local args = {} " +
		"for word in line:gmatch('%S+') do args[#args+1] = word end " +
		"replies[i] = redis.pcall(unpack(args)) end return replies"
	return []string{
		"MULTI\r\n" + strings.Join(commands, "\r\n") + "\r\nEXEC\r\n",
		resptest.Command("EVAL", script, 0, commands),
	}
}

// If every repetition logged its result, each request would log at least 8 MB. If every COPY of the list
// visited its elements, the request would exceed work-limit.
func TestJob_DoesNotPayForEveryIntermediateValue(t *testing.T) {
	const repetitions, maxLogged = 200, 3 << 19
	h := harness.New(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.Always,
		Settings: func(s *config.Server) { s.WorkLimit = 200_000 }})
	c := h.Connect()
	fillLarge(c, "RPUSH {a}list %040d", 2000)
	fillLarge(c, "ZADD {a}sorted 1 %01000d", 40)
	c.Want(40_000, "SETRANGE {a}bits 39999 x")
	for _, pattern := range []string{
		"COPY {a}list {b}out REPLACE",
		"COPY {a}list {a}out REPLACE",
		"COPY {a}list {b}out$i; LPOP {b}out$i; DEL {b}out$i",
		"BITOP NOT {b}out {a}bits; BITOP NOT {c}out {b}out",
		"COPY {a}sorted {b}out REPLACE; EXPIRE {b}out 100; SET {b}other $i",
	} {
		var commands []string
		for i := range repetitions {
			commands = append(commands, strings.Split(strings.ReplaceAll(pattern, "$i", fmt.Sprint(i)), "; ")...)
		}
		for _, request := range inEachForm(commands) {
			before := h.Node.Status().Stats().Log.RecordBytes
			if _, failure, failed := strings.Cut("\n"+c.Exchange(request), "\n-"); failed {
				t.Errorf("repeating %q returned the error %.200q", pattern, failure)
			}
			if logged := h.Node.Status().Stats().Log.RecordBytes - before; logged > maxLogged {
				t.Errorf("repeating %q logged %d bytes, want at most %d", pattern, logged, maxLogged)
			}
		}
	}
}
