package raftgroup_test

import (
	"errors"
	"fmt"
	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/command"
)

func isVoteRequest(m *Message) bool {
	return m.Raft.GetType() == raftpb.MsgVote || m.Raft.GetType() == raftpb.MsgPreVote
}

// witness observes all nodes in a simulation, and fails the test if it sees any of the following:
//
//   - Two leaders in one term, or one replica that leads the same term both before and after a
//     restart.
//   - Two nodes with different entries at the same index, or with different states after applying
//     it.
//   - An acknowledged write that does not match the committed entry.
//   - A write that was committed although it was rejected as certainly not executed.
//   - A linearizable read or lease read that misses a write which was acknowledged or read before
//     the read started.
//   - A waiter that is notified twice, or never.
type witness struct {
	t       *testing.T
	seed    uint64
	leaders map[uint64]leaderID // by term
	// entries and digests hold the first entry and the first state digest that were seen at each
	// index.
	entries map[uint64]committed
	digests map[uint64]uint64
	// known is the highest index that any client has observed, through an acknowledged write or a
	// read.
	known     uint64
	knownFrom string // describes how known was observed
	ops       []*op

	reads, leaseReads, acknowledged, unknown int
}

type leaderID struct {
	replica     uint64
	incarnation int // see node.incarnation
}

type committed struct {
	term    uint64
	payload string
	by      int // the node that applied it first
}

func newWitness(t *testing.T, seed uint64) *witness {
	return &witness{t: t, seed: seed, leaders: map[uint64]leaderID{}, entries: map[uint64]committed{},
		digests: map[uint64]uint64{}}
}

func (v *witness) fatalf(format string, args ...any) {
	v.t.Helper()
	v.t.Fatalf("seed %d: %s", v.seed, fmt.Sprintf(format, args...))
}

// check looks for two leaders in one term, and then lets the simulated administrator act. It is
// called after each step.
func (v *witness) check(w *world) {
	for _, n := range w.nodes {
		s, ok := n.status()
		if !ok || !s.Leads {
			continue
		}
		now := leaderID{s.Replica, n.incarnation}
		if other, led := v.leaders[s.Term]; led && other != now {
			v.fatalf("replicas %d and %d were both leaders in term %d, in incarnations %d and %d of their nodes",
				other.replica, s.Replica, s.Term, other.incarnation, n.incarnation)
		}
		v.leaders[s.Term] = now
	}
	w.admin.poll()
}

// applied records that n has applied an entry, and checks that no node applied a different entry at
// that index.
func (v *witness) applied(n *node, index, term uint64, payload []byte) {
	e, seen := v.entries[index]
	if !seen {
		v.entries[index] = committed{term, string(payload), n.index}
		return
	}
	if e.term != term || e.payload != string(payload) {
		v.fatalf("index %d is %q from term %d on node %d, but %q from term %d on node %d",
			index, e.payload, e.term, e.by, payload, term, n.index)
	}
}

// checkState checks a node's state against the other nodes' states at the same index. It is called
// after each entry or snapshot.
func (v *witness) checkState(m *machine) {
	index := m.group.State().Index
	digest := m.digest()
	if other, seen := v.digests[index]; seen && other != digest {
		v.fatalf("at index %d, the state of node %d differs from the state of the other nodes", index, m.n.index)
	}
	v.digests[index] = digest
}

// op is a client request and its Waiter.
type op struct {
	v        *witness
	n        *node
	tag      string // uniquely identifies a write's entry
	read     bool
	minIndex uint64 // lowest index that a read may observe
	since    int64
	done     bool
	err      error
	index    uint64
	value    int64
}

func (o *op) Result(_ int, r *command.Result) { o.value = r.Int }

// Done is called when a write has been applied or a read may execute.
func (o *op) Done() {
	o.finish(nil)
	if o.read && o.n.machine.installing {
		// A real node would reject this read (see partition.Reader.EndRead).
		return
	}
	o.index = o.n.machine.group.State().Index
	if o.read {
		o.v.reads++
		o.v.checkRead(o.n, o.index, o.minIndex, "a linearizable read")
		return
	}
	o.v.acknowledged++
	o.v.recordObserved(o.index, o.n, "an acknowledged write")
}

// recordObserved records that a client has observed index.
func (v *witness) recordObserved(index uint64, n *node, from string) {
	if index > v.known {
		v.known = index
		v.knownFrom = fmt.Sprintf("%s on node %d at %d", from, n.index, n.w.now)
	}
}

// checkRead checks that a read observed at least minIndex.
func (v *witness) checkRead(n *node, index, minIndex uint64, what string) {
	if index < minIndex {
		v.fatalf("at time %d, %s on node %d observed index %d, want at least %d; the highest known index "+
			"is now %d, from %s\n%s", n.w.now, what, n.index, index, minIndex, v.known, v.knownFrom, n.w.describe())
	}
	// A follower may have applied entries that a leader with a slower disk has not. Only reads on
	// the leader are recorded, because package node sends linearizable reads only to leaders.
	if n.leads {
		v.recordObserved(index, n, what)
	}
}

func (o *op) Failed(err error) {
	if errors.Is(err, ErrUnknown) || errors.Is(err, errCrashed) {
		o.v.unknown++
	}
	o.finish(err)
}

func (o *op) finish(err error) {
	if o.done {
		o.v.fatalf("%q on node %d was notified twice: first with %v, then with %v", o.tag, o.n.index, o.err, err)
	}
	o.done = true
	o.err = err
}

// failPending fails the pending requests on a crashed node. Their outcome is unknown.
func (v *witness) failPending(n *node) {
	for _, o := range v.ops {
		if o.n == n && !o.done {
			o.Failed(errCrashed)
		}
	}
}

func (v *witness) waiting() (count int) {
	for _, o := range v.ops {
		if !o.done {
			count++
		}
	}
	return count
}

// checkOutcomes checks the outcomes reported to clients against the committed log.
func (v *witness) checkOutcomes() {
	v.t.Helper()
	indexByTag := map[string]uint64{}
	for index, e := range v.entries {
		if tag := tagOf(e.payload); tag != "" {
			if other, twice := indexByTag[tag]; twice {
				v.fatalf("%q was committed twice, at indexes %d and %d", tag, other, index)
			}
			indexByTag[tag] = index
		}
	}
	for _, o := range v.ops {
		index, inLog := indexByTag[o.tag]
		switch {
		// Only tagged writes can be found in the log. A write with an unknown outcome matches none
		// of the cases, because it may or may not have been committed.
		case o.read || o.tag == "":
		case o.err == nil && index != o.index:
			v.fatalf("%q was acknowledged at index %d, but committed at index %d", o.tag, o.index, index)
		case (errors.Is(o.err, ErrNotLeader) || errors.Is(o.err, ErrTimeout)) && inLog:
			v.fatalf("%q was rejected (%v), but committed at index %d", o.tag, o.err, index)
		}
	}
}

// tagOf extracts the write's tag from an entry or value. It returns an empty string if there is no
// tag.
func tagOf(payload string) string {
	_, rest, found := strings.Cut(payload, "<write ")
	number, _, ends := strings.Cut(rest, ">")
	if !found || !ends {
		return ""
	}
	return "<write " + number + ">"
}

// put writes a unique value to key. The value is the write's tag, followed by size bytes of
// padding.
func (v *witness) put(n *node, key string, size int) *op {
	o := &op{v: v, n: n, tag: fmt.Sprintf("<write %d>", len(v.ops))}
	e := command.AppendPut(command.Begin(nil), []byte(key), append([]byte(o.tag), make([]byte, size)...), command.PutOp{})
	return v.propose(o, e)
}

// propose submits the entry e on o's node.
func (v *witness) propose(o *op, e []byte) *op {
	n := o.n
	o.since = n.w.now
	v.ops = append(v.ops, o)
	command.SetTimestamp(e, n.clock())
	n.calls = append(n.calls, func() {
		if !n.host.Propose(Proposal{Group: testGroup, Entry: e, Waiter: o}) {
			o.Failed(ErrNotLeader)
		}
	})
	return o
}

// read starts a linearizable read on n.
func (v *witness) read(n *node) *op {
	o := &op{v: v, n: n, read: true, minIndex: v.known}
	o.since = n.w.now
	v.ops = append(v.ops, o)
	n.calls = append(n.calls, func() {
		if !n.host.Read(testGroup, o) {
			o.Failed(ErrNotLeader)
		}
	})
	return o
}

// readUnderLease performs an immediate read, as package node does, if the replica holds a lease and
// has applied its commit index.
func (v *witness) readUnderLease(n *node) {
	if n.replica() == 0 {
		return
	}
	shared := n.host.SharedReads(testGroup)
	index := n.machine.group.State().Index
	if shared.UseLease(Instant{Monotonic: n.clock()}) && index >= shared.Commit.Load() {
		v.leaseReads++
		v.checkRead(n, index, v.known, "a read under a lease")
	}
}
