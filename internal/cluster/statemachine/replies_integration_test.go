//go:build integration || long

package statemachine

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The test first exhausts the session's budget with an unacknowledged 1 MiB reply, so each command
// must fail with Busy. Once that reply is acknowledged, the command must succeed, and its retry
// must return the same value.
func TestSessions_StoreALargeReplyOrRejectItsWrite(t *testing.T) {
	job := strings.Repeat("j", 20_000)
	for _, c := range dataWrites {
		t.Run(c[1], func(t *testing.T) {
			r := newReplyGroup(t)
			r.do(nil, strings.Split(strings.ReplaceAll(c[0], "JOB", job), ";")...)
			r.pop(1, 1, 0, mebibyte)
			id := writeOf(1, 2, 0)
			status, _ := r.do(&id, c[1])
			r.checkStatus("budget exhausted", status, wire.Busy)
			id.Acked = 1
			status, first := r.do(&id, c[1])
			if _, again := r.do(&id, c[1]); status != wire.OK || !strings.Contains(first, job) || again != first {
				t.Errorf("with free budget, the write returned %v and %d bytes, and its retry %d bytes; "+
					"want OK and the same value twice", status, len(first), len(again))
			}
		})
	}
}

func TestSessions_EvictRepliesOfDeadClientsExceptAfterAnElection(t *testing.T) {
	r := newReplyGroup(t)
	for client := range byte(3) {
		// The largest session's share is not counted, so it takes three 2 MiB replies to exhaust 4
		// MiB.
		r.checkStatus("client that never acknowledges", r.pop(client, 1, 0, 2*mebibyte), wire.OK)
	}
	r.checkStatus("budget exhausted", r.pop(9, 1, 0, 5000), wire.Busy)
	r.checkStatus("small reply", r.pop(9, 2, 0, 4000), wire.OK)
	r.now += 10 * ProtectedMs
	r.term = 2
	r.checkStatus("right after an election", r.pop(9, 3, 2, 5000), wire.Busy)
	if !r.stored(0, 1) {
		t.Error("a reply was evicted before its client could retry with the new leader")
	}
	r.now += ProtectedMs
	// Once the protection that restarted with the election has ended, the dead clients' replies are
	// evicted.
	r.checkStatus("later", r.pop(9, 3, 2, 5000), wire.OK)
	id := writeOf(0, 1, 0)
	status, _ := r.do(&id, "LPOP qa")
	r.checkStatus("retry of a write whose reply was evicted", status, wire.UnknownOutcome)
}

func TestSessions_FullSessionDoesNotStallOthers(t *testing.T) {
	r := newReplyGroup(t)
	// The arguments of pop are the client, the sequence number, the acknowledged number and the
	// reply size. A reply may overshoot the budget, so this one is stored and fills client 1's
	// session.
	r.checkStatus("first reply", r.pop(1, 2, 0, 5*mebibyte), wire.OK)
	r.checkStatus("large reply in the full session", r.pop(1, 3, 0, 5000), wire.Busy)
	r.checkStatus("small reply in the full session", r.pop(1, 4, 0, 4000), wire.OK)
	// The oldest outstanding write is exempt, because the client cannot acknowledge anything
	// without it.
	r.checkStatus("oldest write of the full session", r.pop(1, 1, 0, 5000), wire.OK)
	r.checkStatus("large reply in another session", r.pop(2, 1, 0, mebibyte), wire.OK)
	if r.groups[0].CanStoreReply(writeOf(1, 5, 0), 5000, r.nodeBudget) ||
		!r.groups[0].CanStoreReply(writeOf(1, 5, 4), 5000, r.nodeBudget) {
		t.Error("CanStoreReply must count exactly the replies that the write does not acknowledge")
	}
	r.now += 10 * ProtectedMs
	r.do(nil, "SET a 1")
	if !r.stored(1, 2) {
		t.Error("a reply was evicted although no other write needed the space")
	}
}
