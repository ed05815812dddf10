//go:build integration || long

package types_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Each command exceeds one of the four limits. The leader must reply with that limit's error, and
// the data must stay unchanged both on the leader and on a follower, which applies the entry
// without a result callback.
func TestLimits_RejectAWriteOnEveryReplicaWithoutChangingData(t *testing.T) {
	repeat := strings.Repeat
	// Each of these sets one limit and leaves the others unlimited. Work is measured in steps, and
	// the rest in bytes. A table row has the limits, the expected error, and the commands that must
	// fail with it. For example, LPOP list 400 would return 400 elements of about 200 bytes, four
	// times the reply limit.
	reply := command.Limits{Reply: 20_000}
	growth := command.Limits{Growth: 20_000}
	work := command.Limits{Work: 20_000}
	scratch := command.Limits{Scratch: 20_000}
	for _, c := range []struct {
		limits command.Limits
		want   *resp.Error
		lines  []string
	}{
		{reply, command.ErrReplyLimit, []string{
			"LPOP list 400", "RPOP list 400", "LMPOP 1 list LEFT COUNT 400", "BLMPOP 0 1 list RIGHT COUNT 400",
			"SPOP set 400", "SPOP set 500", "ZPOPMIN sorted 400", "ZPOPMAX sorted 400",
			"ZMPOP 1 sorted MIN COUNT 400", "BZMPOP 0 1 sorted MAX COUNT 400",
			"HGETDEL hash FIELDS 20" + repeat(" f", 20), "HGETEX hash EX 5 FIELDS 20" + repeat(" f", 20),
			"XREADGROUP GROUP new bob NOACK STREAMS stream >", "XREADGROUP GROUP old alice STREAMS stream 0",
			"XREADGROUP GROUP new bob COUNT 10 STREAMS" + repeat(" stream", 20) + repeat(" >", 20),
			"XREADGROUP GROUP old bob CLAIM 0 STREAMS stream >", "XREADGROUP GROUP new bob MAXCOUNT 400 STREAMS stream >",
			"LMOVEM list other LEFT LEFT COUNT 400 OBO", "BLMOVEM list other RIGHT LEFT 0 EXACTLY 400 BULK",
			"XCLAIM stream old bob 0" + repeat(" 1", 200), "XAUTOCLAIM stream old bob 0 0 COUNT 400",
		}},
		{growth, command.ErrGrowthLimit, []string{
			"SUNIONSTORE result set", "SINTERSTORE result set set", "SDIFFSTORE result set none", "SUNIONSTORE set set",
			"ZUNIONSTORE result 1 sorted", "ZINTERSTORE result 2 sorted sorted", "ZDIFFSTORE result 1 sorted",
			"ZUNIONSTORE sorted 2 sorted set", "ZRANGESTORE result sorted 0 -1",
			"GEOSEARCHSTORE result places FROMLONLAT 13 52 BYRADIUS 1 KM", "GEORADIUS places 13 52 1 KM STORE result",
			"SORT list ALPHA STORE result", "SORT list BY none LIMIT 0 1" + repeat(" GET #", 200) + " STORE result",
			"COPY string result REPLACE", "COPY list result REPLACE", "COPY stream result REPLACE",
			"BITOP NOT result string", "SETRANGE result 30000 x", "SETBIT result 300000 1",
			"BITFIELD result SET u8 300000 1",
		}},
		{work, command.ErrWorkLimit, []string{
			"ZUNIONSTORE result 50" + repeat(" sorted", 50), "ZINTERSTORE result 50" + repeat(" sorted", 50),
			"ZDIFFSTORE result 50 sorted" + repeat(" others", 49), "SUNIONSTORE result" + repeat(" set", 50),
			"SINTERSTORE result" + repeat(" set", 50), "SDIFFSTORE result set" + repeat(" others", 50),
			"GEOSEARCHSTORE result places BYPOLYGON 900" + repeat(" 12 51 14 51 13 53", 300),
			"BITOP OR result" + repeat(" string", 500), "PFMERGE other" + repeat(" sketch", 5000),
			"SORT list BY none" + repeat(" GET none", 50) + " STORE result",
		}},
		{scratch, command.ErrBufferLimit, []string{
			"ZUNIONSTORE result 1 sorted", "SORT list ALPHA LIMIT 0 1 STORE result",
			"GEOSEARCHSTORE result places FROMLONLAT 13 52 BYRADIUS 1 KM COUNT 1",
			"SUNIONSTORE result" + numbered(" key", 100),
		}},
	} {
		leader := newFilledExecutor(t)
		follower := newFilledExecutor(t)
		before := commandtest.Fingerprint(leader.Data, leader.Now)
		for _, line := range c.lines {
			name := line[:min(len(line), 50)]
			if spec, _ := types.Table().Resolve(words(line)); !spec.NeedsLimits(words(line)) {
				t.Errorf("%s: NeedsLimits() = false, want true", name)
			}
			var replies []string
			leader.ApplyLimited(c.limits, &replies, line)
			follower.ApplyLimited(c.limits, nil, line)
			if replies[0] != errorReply(c.want) {
				t.Errorf("%s = %.80q, want %q", name, replies[0], errorReply(c.want))
			}
			if commandtest.Fingerprint(leader.Data, leader.Now) != before || commandtest.Fingerprint(follower.Data, leader.Now) != before {
				t.Fatalf("%s modified the data although it exceeded a limit", name)
			}
		}
		// With generous limits, each command must behave as it does without limits.
		for _, line := range c.lines {
			var replies []string
			leader.ApplyLimited(command.Limits{Reply: 1 << 30, Scratch: 1 << 30, Growth: 1 << 30, Work: 1 << 30}, &replies, line)
			if want := follower.Run(words(line)); replies[0] != want {
				t.Errorf("%.50s within its limits = %.80q, want %.80q", line, replies[0], want)
			}
		}
	}
}
