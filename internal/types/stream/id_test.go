package stream

import (
	"bytes"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
)

// Padding, which "@" stands for, must change neither a reply nor the change log, which older releases
// read too. Entries that were logged before version 5 must still fail.
func TestID_MayBePaddedInEveryCommand(t *testing.T) {
	for _, padding := range []string{"0", "0000000000000000000000", "+", "+0", " +00"} {
		var servers [3]*commandtest.Executor
		var effects [3]command.Effects
		for i := range servers {
			servers[i] = commandtest.New(t, testTable(t), 2)
			servers[i].Applier.SetEffects(&effects[i])
		}
		plain, padded, old := servers[0], servers[1], servers[2]
		old.Version = clusterversion.V4
		for _, line := range []string{
			"XADD s @1 f 007", "XADD s 2-@0 f v", "XADD s @2-* f v", "XADD s IDMP p i FORCE @3-@1 f v",
			"XADD s MINID @1-@0 DELREF 4-1 f v", "XIDMPRECORD s p j @4-@1", "XTRIM s MINID = @2",
			"XSETID s @9-@9 MAXDELETEDID @1-@1", "XRANGE s (@2-@0 @3", "XREVRANGE s (@4-@1 @0",
			"XREAD STREAMS s @3-@0", "XGROUP CREATE s g @2", "XGROUP SETID s g @0-@0",
			"XREADGROUP GROUP g c STREAMS s >", "XREADGROUP GROUP g c STREAMS s @2-@1", "XPENDING s g @2 (@4 9",
			"XCLAIM s g d 0 @2-@1 @3-@1 RETRYCOUNT 7", "XCLAIM s g c 0 2-1 LASTID @8-@0", "XAUTOCLAIM s g e 0 (@2-@0",
			"XNACK s g FAIL IDS 1 @3-@1", "XACK s g @2", "XDEL s @2-@0", "XACKDEL s g IDS 1 @2-@1",
			"XDELEX s IDS 2 @3-@1 @4-@1", "XINFO STREAM s FULL",
		} {
			run := func(x *commandtest.Executor, padding string) string {
				args := bytes.Fields([]byte(line))
				for i := range args {
					args[i] = bytes.ReplaceAll(args[i], []byte("@"), []byte(padding))
				}
				return x.Run(args)
			}
			want := run(plain, "")
			if got := run(padded, padding); got != want || got[0] == '-' {
				t.Fatalf("%s with the padding %q = %q, want %q and no error", line, padding, got, want)
			}
			if !bytes.Equal(effects[0].Ops, effects[1].Ops) {
				t.Fatalf("%s with the padding %q recorded %q, want %q", line, padding, effects[1].Ops, effects[0].Ops)
			}
			if strings.Contains(line, "@") && !strings.HasPrefix(run(old, padding), "-ERR") {
				t.Fatalf("%s with the padding %q succeeded at version 4, want an error", line, padding)
			}
			run(old, "")
		}
	}
}
