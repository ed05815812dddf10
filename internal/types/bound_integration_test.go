//go:build integration || long

package types_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Each transaction is applied with its own bound as its limits, so any cost that the bound misses
// shows up as a limit error. TestWork_BoundsTheTimeOfEveryCommand ensures that the requests include
// every command.
func TestBound_IsNeverBelowTheTrueCost(t *testing.T) {
	seeds := uint64(2)
	if suite.Long {
		seeds = 60
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 0))
		x := commandtest.New(t, types.Table(), 2)
		if seed%2 == 1 {
			x = commandtest.NewCompressing(t, types.Table(), 2)
		}
		keys := skewedValues(x, r)
		all := workRequests(t, x, 1+r.IntN(80))
		x.W.Proto = 2 + r.IntN(2)
		// Other long reads never become part of an entry.
		all = slices.DeleteFunc(all, func(args [][]byte) bool {
			spec, err := x.Commands.Resolve(args)
			return err != nil || (spec.IsLongRead() && !spec.ReadsWhole(args)) || spec.Flags&command.FlagNoMulti != 0
		})
		changed := keys
		for _, first := range all {
			x.Line("DEL new")
			for _, key := range changed {
				x.Line("COPY original:" + key + " " + key + " REPLACE")
			}
			requests := randomTransaction(r, all, first, keys)
			text := fmt.Sprintf("%.30s", slices.CompactFunc(slices.Clone(requests), func(a, b [][]byte) bool { return &a[0] == &b[0] }))
			changed = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.Contains(text, key) })
			entry := transactionEntry(x, requests)
			bound, ok := boundOf(x, entry)
			if !ok {
				continue
			}
			x.Entry = command.AppendLimits(entry, bound)
			var returned int64
			var exceeded *resp.Error
			x.Apply(command.SinkFunc(func(_ int, result *command.Result) {
				returned += int64(len(result.Bytes)) + command.ElementOverhead
				exceeded = cmp.Or(exceeded, command.ParseLimitError(result.Bytes))
			}))
			if exceeded != nil || returned > bound.Reply {
				t.Errorf("seed %d: %.600s returned %d bytes and the limit error %v, want it to stay within %+v",
					seed, text, returned, exceeded, bound)
			}
		}
	}
}
