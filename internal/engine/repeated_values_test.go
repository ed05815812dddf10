package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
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

// Each request first copies a megabyte to another partition, after which its values are deferred. The
// reference has one partition, and therefore logs every command as it is.
func TestJob_WithDeferredValuesMatchesASinglePartition(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	onePartition := func(s *config.Server) { s.Partitions = 1 }
	reference := harness.New(t, harness.Options{Settings: onePartition}).Connect()
	partitioned := harness.New(t, harness.Options{}).Connect()
	keys := []string{"{a}1", "{a}2", "{a}3", "{b}1", "{b}2", "{b}3"}
	patterns := []string{
		"COPY $k $k REPLACE", "COPY $k $k REPLACE", "COPY {c}long $k REPLACE", "COPY {c}short $k REPLACE",
		"RENAME $k $k", "RPUSH $k $n", "LPOP $k", "LMOVE $k $k LEFT RIGHT", "LMPOP 2 $k $k LEFT", "DEL $k $k",
		"SORT $k LIMIT 0 3 STORE $k", "SORT {a}ids BY nosort GET {a}* STORE {a}3", "MSET $k $n $k $n",
		"APPEND $k $n", "BITOP XOR $k $k $k", "EXPIREAT $k 400000000$n", "EXPIRE $k -1", "PERSIST $k",
	}
	wantSame := func(request string) {
		t.Helper()
		if got, want := partitioned.Exchange(request), reference.Exchange(request); got != want {
			t.Fatalf("%.2000q returned %.500q, want %.500q", request, got, want)
		}
	}
	wantSame("SETRANGE {a}megabyte 1048576 x\r\nRPUSH {c}short 1 2\r\nRPUSH {a}ids 1 2\r\n")
	wantSame("RPUSH {c}long" + strings.Repeat(" 7", 2100) + "\r\n") // long enough to be sideloaded
	for round := range 100 {
		commands := []string{"COPY {a}megabyte {b}megabyte REPLACE"}
		for range 16 {
			command := patterns[rng.IntN(len(patterns))]
			for strings.Contains(command, "$") {
				command = strings.Replace(command, "$k", keys[rng.IntN(len(keys))], 1)
				command = strings.Replace(command, "$n", fmt.Sprint(rng.IntN(10)), 1)
			}
			commands = append(commands, command)
		}
		wantSame(inEachForm(commands)[round%2])
		for _, key := range keys {
			wantSame(fmt.Sprintf("GET %s\r\nLRANGE %[1]s 0 -1\r\nEXPIRETIME %[1]s\r\n", key))
		}
	}
}
