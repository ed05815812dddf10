//go:build integration || long

package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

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
