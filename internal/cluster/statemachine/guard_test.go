package statemachine

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
)

// lockGuard guards the key "lock". It holds until one of the given lines has been applied.
type lockGuard struct {
	g         *gatedReplica
	revokedBy []string
}

func (l lockGuard) HasKey(key []byte) bool { return string(key) == "lock" }

func (l lockGuard) Holds() bool {
	return !slices.ContainsFunc(l.g.log, func(line string) bool { return slices.Contains(l.revokedBy, line) })
}

// proposeExec proposes the entry of a transaction that has watched the absent key "lock" and sets x.
// It is logged as "exec" if its check is intact, and as "aborted exec" otherwise.
func (g *gatedReplica) proposeExec(revokedBy ...string) {
	entry := appendOp(command.AppendCheck(command.Begin(nil), []byte("lock"), 0), "set:x:1", traceStart)
	command.SetCount(entry, 2)
	command.SetTimestamp(entry, traceStart)
	g.lines[string(entry[command.HeaderBytes:])] = "exec"
	aborted := slices.Clone(entry)
	g.group.applier.Commands().FailChecks(aborted)
	g.lines[string(aborted[command.HeaderBytes:])] = "aborted exec"
	g.host.Propose(raftgroup.Proposal{
		Group: testGroup, Entry: entry, Waiter: &streamWaiter{alone: true}, Condition: lockGuard{g, revokedBy},
	})
	g.work()
}

func TestGuard_DoesNotWaitForWritesToOtherKeys(t *testing.T) {
	g := newGated(t)
	g.lead()
	g.propose("set:other:1")
	g.proposeExec()
	g.ack()
	if want := []string{"set:other:1", "exec"}; !slices.Equal(g.log, want) {
		t.Errorf("one commit applied %q, want %q", g.log, want)
	}
}

func TestGuard_AbortsAfterAWriteThatWasStillInFlight(t *testing.T) {
	for _, writes := range [][]string{
		{"set:lock:1", "del:lock"},
		{"prepare 1.1 set:lock:1", "finish 1.1 commit", "del:lock"},
	} {
		g := newGated(t)
		g.lead()
		g.propose(writes...)
		g.proposeExec("set:lock:1", "finish 1.1 commit")
		g.ack()
		g.ack()
		if want := append(writes, "aborted exec"); !slices.Equal(g.log, want) {
			t.Errorf("applied %q, want %q", g.log, want)
		}
	}
}

// A consumer that polls an empty list must neither abort the transaction nor delay it forever.
func TestGuard_SurvivesWritesThatChangeNothing(t *testing.T) {
	g := newGated(t)
	g.lead()
	g.propose("lpop:lock")
	g.proposeExec()
	g.propose("rpop:lock", "set:other:1")
	g.expect("lpop:lock", "set:other:1", "exec", "rpop:lock")
}
