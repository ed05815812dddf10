//go:build integration || long

package server

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A client may repeat a script after the node was restarted with a peer address. A standalone node stores the reply
// with the first declared key, or in partition 0. A cluster stores it with the first key that the script uses.
func TestScript_RetryAfterARestartWithAPeerAddressIsNotExecutedAgain(t *testing.T) {
	for _, declaresKey := range []bool{false, true} {
		disk := vfs.NewMem()
		h := newHarness(t, harnessOptions{dir: "data", fs: disk, policy: wal.Always})
		used := h.keyIn(3)
		args := []string{"EVAL", fmt.Sprintf("return redis.call('INCR', '%s')", used), "0"}
		if declaresKey {
			args = append(args[:2], "1", h.keyIn(2))
		}
		c := h.connectNative()
		script := c.numbered(1, args...)
		expect(t, "the first attempt", c.roundTrip(script), wire.OK, ":1\r\n")

		h, p := clustered(t, harnessOptions{dir: "data", fs: disk.CrashClone(nil), policy: wal.Always})
		h.redisCluster = false
		p.work(t, rand.New(rand.NewPCG(1, 2)))
		script.OpFlags |= wire.CommandRetry
		retry := h.connectNative().roundTrip(script)
		if string(retry.Body) != ":1\r\n" && retry.Status != wire.NeedsCoordinator {
			t.Errorf("with a declared key: %v; the retry gets %v %q, want the first reply or the coordinator",
				declaresKey, retry.Status, retry.Body)
		}
		if len(p.entries) > 0 {
			t.Errorf("with a declared key: %v; the retry has written %d entries", declaresKey, len(p.entries))
		}
	}
}
