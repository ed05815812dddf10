package retry

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file tests how a client chooses among a partition's replicas, and how it tracks the leader
// through redirects and topology updates. A "relaxed" read is one that any replica may serve, a
// "near" replica is in the client's zone, and a "silent" node is connected but not replying.

// peer is a fake node.
type peer struct {
	name       string
	health     Health
	inTopology bool
}

func (p *peer) getHealth() Health { return p.health }

func (p *peer) isInTopology() bool { return p.inTopology }

func (p *peer) String() string {
	if p == nil {
		return "nobody"
	}
	return p.name
}

// peers returns three healthy nodes.
func peers() (a, b, c *peer) {
	return &peer{"a", Healthy, true}, &peer{"b", Healthy, true}, &peer{"c", Healthy, true}
}

// random returns a fake random source that yields the given numbers in order.
func random(numbers ...uint64) func() uint64 {
	return func() uint64 {
		n := numbers[0]
		numbers = numbers[1:]
		return n
	}
}

func TestPick_ChoosesByRoleHealthAndZone(t *testing.T) {
	for _, c := range []struct {
		name    string
		a, b, c Health
		leader  string
		relaxed bool
		near    string
		want    []string // every acceptable result
	}{
		// Each row gives the health of nodes a, b and c, the known leader, whether the request is a
		// relaxed read, and the near replica. An empty name means that there is no such node.
		{"leader", Healthy, Healthy, Healthy, "b", false, "", []string{"b"}},
		{"leader even if it is silent", Healthy, Silent, Healthy, "b", false, "", []string{"b"}},
		{"leader even if it is down", Healthy, Down, Healthy, "b", false, "", []string{"b"}},
		{"connected replica if there is no leader", Down, Silent, Down, "", false, "", []string{"b"}},
		{"nobody", Down, Down, Down, "", false, "", []string{"nobody"}},
		{"relaxed read uses any replica", Healthy, Healthy, Healthy, "b", true, "", []string{"a", "b", "c"}},
		{"relaxed read uses a healthy replica", Silent, Down, Healthy, "b", true, "", []string{"c"}},
		{"relaxed read prefers a near replica", Healthy, Healthy, Healthy, "b", true, "a", []string{"a"}},
		{"relaxed read skips an unhealthy near replica", Silent, Healthy, Healthy, "b", true, "a", []string{"b", "c"}},
		{"leader even if it is sick", Healthy, Sick, Healthy, "b", false, "", []string{"b"}},
		{"relaxed read skips a sick near replica", Sick, Healthy, Healthy, "b", true, "a", []string{"b", "c"}},
		{"sick replica rather than a silent leader", Sick, Silent, Down, "b", true, "", []string{"a"}},
		{"leader if no replica is healthy", Silent, Silent, Down, "b", true, "", []string{"b"}},
		{"silent replica as a last resort", Silent, Down, Down, "", true, "", []string{"a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			pa, pb, pc := peers()
			pa.health = c.a
			pb.health = c.b
			pc.health = c.c
			all := map[string]*peer{"a": pa, "b": pb, "c": pc}
			var near []*peer
			if c.near != "" {
				near = append(near, all[c.near])
			}
			var p Partition[peer]
			p.Set(all[c.leader], 1, []*peer{pa, pb, pc}, near)
			got := map[string]bool{}
			var rotation uint32
			// Pick uses the high bits of the random number, so shift i to spread the values over
			// the whole range.
			for i := range 30 {
				n := p.Pick(c.relaxed, &rotation, random(uint64(i)<<59), (*peer).getHealth)
				got[n.String()] = true
				if !slices.Contains(c.want, n.String()) {
					t.Fatalf("Pick() = %v, want one of %v", n, c.want)
				}
			}
			if len(got) != len(c.want) {
				t.Errorf("Pick() returned only %v, want each of %v", got, c.want)
			}
		})
	}
}

func TestPick_RotatesThroughReplicasWithoutALeader(t *testing.T) {
	a, b, c := peers()
	var p Partition[peer]
	p.Set(nil, 0, []*peer{a, b, c}, nil)
	var rotation uint32
	got := ""
	for range 6 {
		got += p.Pick(false, &rotation, nil, (*peer).getHealth).name
	}
	// Pick advances the rotation before using it, so the cycle starts at b.
	if got != "bcabca" {
		t.Errorf("Pick() returned the nodes in the order %q, want %q", got, "bcabca")
	}
}

func TestPick_AnyPrefersHealthyNodes(t *testing.T) {
	a, b, c := peers()
	a.health = Down
	b.health = Silent
	for i := range uint64(8) {
		// Any uses the high bits of the random number, so i<<61 covers every starting position.
		if n := Any([]*peer{a, nil, b, c}, i<<61, (*peer).getHealth); n != c {
			t.Errorf("Any() = %v, want the healthy node %v", n, c)
		}
		if n := Any([]*peer{nil, a}, i<<61, (*peer).getHealth); n != a {
			t.Errorf("Any() = %v, want the only node %v", n, a)
		}
		if n := Any(nil, i<<61, (*peer).getHealth); n != nil {
			t.Errorf("Any() without nodes = %v, want nil", n)
		}
	}
}

func TestRedirect_UpdatesTheLeader(t *testing.T) {
	a, b, c := peers()
	for _, x := range []struct {
		name                    string
		leader, from, newLeader *peer
		elsewhere, changed      bool
		wantLeader              *peer
	}{
		// Each row gives the leader known beforehand, the node that replied NOT_LEADER and the
		// leader that it named, followed by the two expected results and the leader known
		// afterwards. In the first row, leader a names b, so the client can try elsewhere and
		// changes its leader to b.
		{"another node is the leader", a, a, b, true, true, b},
		{"no leader was known", nil, a, b, true, true, b},
		{"the node names itself", a, a, a, false, false, a},
		{"the redirect is already known", b, a, b, true, false, b},
		{"the former leader names no leader", a, a, nil, false, true, nil},
		{"a follower names no leader", b, a, nil, true, false, b},
		{"neither side knows a leader", nil, a, nil, false, false, nil},
		{"a follower names a third node", b, a, c, true, true, c},
	} {
		var p Partition[peer]
		p.Set(x.leader, 3, []*peer{a, b, c}, nil)
		elsewhere, changed := p.Redirect(x.from, x.newLeader)
		if elsewhere != x.elsewhere || changed != x.changed || p.Leader() != x.wantLeader || p.Moved() != x.changed {
			t.Errorf("%s: Redirect() = %v, %v with leader %v and Moved() = %v, want %v, %v with leader %v",
				x.name, elsewhere, changed, p.Leader(), p.Moved(), x.elsewhere, x.changed, x.wantLeader)
		}
	}
}

// In each case, the client's current leader is old, and a topology arrives that names b as the
// leader in the given term. If moved is set, the client learned about old from a redirect.
func TestPick_StaleTopologyDoesNotReplaceANewerLeader(t *testing.T) {
	a, b, _ := peers()
	gone := &peer{"gone", Healthy, false}
	dead := &peer{"dead", Down, true}
	silent := &peer{"silent", Silent, true}
	for _, x := range []struct {
		name    string
		old     *peer
		oldTerm uint64
		moved   bool
		term    uint64
		want    *peer
	}{
		// In the first row, the client knows a as the leader in term 3, not from a redirect. The
		// topology is from term 4, so b wins. Term 0 means that the term is unknown.
		{"later term", a, 3, false, 4, b},
		{"later term after a redirect", a, 3, true, 4, b},
		{"same term", a, 3, false, 3, b},
		{"same term after a redirect", a, 3, true, 3, a},
		{"earlier term", a, 3, false, 2, a},
		{"no term", a, 3, false, 0, a},
		{"no term on either side", a, 0, true, 0, b},
		{"same term after a redirect to a node that is down", dead, 3, true, 3, b},
		{"same term after a redirect to a silent node", silent, 3, true, 3, b},
		{"earlier term, and the known leader is down", dead, 3, false, 2, dead},
		{"earlier term, but the known leader has left the cluster", gone, 3, true, 2, b},
	} {
		var old, p Partition[peer]
		old.Set(x.old, x.oldTerm, nil, nil)
		if x.moved {
			old.Set(b, x.oldTerm, nil, nil)
			old.Redirect(b, x.old)
		}
		p.Set(b, x.term, nil, nil)
		p.KeepNewer(&old, (*peer).isInTopology, (*peer).getHealth)
		if p.Leader() != x.want || (x.want == a && (p.term != x.oldTerm || p.moved != x.moved)) {
			t.Errorf("%s: after KeepNewer, leader = %v in term %d, want leader %v",
				x.name, p.Leader(), p.term, x.want)
		}
	}
}

func TestPick_LeavesASilentNodeOnlyIfAnotherCanServe(t *testing.T) {
	a, b, c := peers()
	a.health = Silent
	var p Partition[peer]
	p.Set(a, 1, []*peer{a, b, c}, nil)
	if p.Elsewhere(false, a, (*peer).getHealth) {
		t.Error("Elsewhere() = true while the silent node is the leader, want false")
	}
	if !p.Elsewhere(true, a, (*peer).getHealth) {
		t.Error("Elsewhere() = false for a relaxed read with healthy replicas, want true")
	}
	p.Redirect(a, b)
	if !p.Elsewhere(false, a, (*peer).getHealth) {
		t.Error("Elsewhere() = false after a redirect to another leader, want true")
	}
	if b.health = Down; p.Elsewhere(false, a, (*peer).getHealth) {
		t.Error("Elsewhere() = true while the new leader is down, want false")
	}
	// No replica is healthy now, but leader b is still connected and is not the node being waited
	// for.
	if b.health, c.health = Silent, Silent; p.Elsewhere(true, a, (*peer).getHealth) != true {
		t.Error("Elsewhere() = false for a relaxed read with a connected leader, want true")
	}
}

func TestPick_FastPathDoesNotAllocateOrUseCallbacks(t *testing.T) {
	a, b, _ := peers()
	var p Partition[peer]
	p.Set(a, 1, []*peer{a, b}, nil)
	var rotation uint32
	if n := testing.AllocsPerRun(100, func() {
		if p.Pick(false, &rotation, nil, nil) != a {
			t.Error("Pick() did not return the leader")
		}
	}); n != 0 {
		t.Errorf("Pick() made %v allocations, want 0", n)
	}
}

// TestPick_ConvergesOnTheLeader simulates a cluster whose leader changes at random while lagging
// nodes send stale redirects and topologies. Once the cluster is stable, the client must reach the
// leader within four attempts.
func TestPick_ConvergesOnTheLeader(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		a, b, c := peers()
		all := []*peer{a, b, c}
		leaders := []*peer{nil, all[rapid.IntRange(0, 2).Draw(t, "leader")]} // indexed by term
		knownTerm := map[*peer]int{a: 0, b: 0, c: 0}                         // each node's latest term
		var p Partition[peer]
		p.Set(nil, 0, all, nil)
		var rotation uint32
		// attempt sends one request and reports whether it reached the leader. Any other healthy
		// node responds with a redirect to the leader of the latest term that it knows.
		attempt := func() bool {
			n := p.Pick(false, &rotation, nil, (*peer).getHealth)
			if n == nil {
				t.Fatal("Pick() = nil, want a node")
			}
			if n.health != Healthy {
				return false
			}
			if n == leaders[len(leaders)-1] {
				knownTerm[n] = len(leaders) - 1
				return true
			}
			claimedLeader := leaders[knownTerm[n]]
			p.Redirect(n, claimedLeader)
			return false
		}
		// refresh fetches the topology from n.
		refresh := func(n *peer) {
			var fetched Partition[peer]
			fetched.Set(leaders[knownTerm[n]], uint64(knownTerm[n]), all, nil)
			fetched.KeepNewer(&p, (*peer).isInTopology, (*peer).getHealth)
			p.Set(fetched.Leader(), fetched.term, all, nil)
			p.moved = fetched.moved
		}
		for range rapid.IntRange(0, 40).Draw(t, "steps") {
			switch n := all[rapid.IntRange(0, 2).Draw(t, "node")]; rapid.IntRange(0, 4).Draw(t, "what") {
			case 0:
				// Node n wins an election and starts a new term.
				leaders = append(leaders, n)
				knownTerm[n] = len(leaders) - 1
			case 1:
				// Node n catches up, though not necessarily to the latest term.
				knownTerm[n] = rapid.IntRange(knownTerm[n], len(leaders)-1).Draw(t, "term")
			case 2:
				refresh(n)
			case 3:
				attempt()
			case 4: // a replica rejects a relaxed read
				if n != leaders[len(leaders)-1] {
					p.Redirect(n, leaders[knownTerm[n]])
				}
			}
		}
		// Stabilize the cluster. Some followers fail, and the other nodes learn the current term.
		up := all[:0:0]
		for _, n := range all {
			if n != leaders[len(leaders)-1] && rapid.IntRange(0, 2).Draw(t, "state") == 0 {
				n.health = rapid.SampledFrom([]Health{Down, Silent}).Draw(t, "health")
				continue
			}
			knownTerm[n] = len(leaders) - 1
			up = append(up, n)
		}
		for range 4 {
			if attempt() {
				return
			}
			refresh(rapid.SampledFrom(up).Draw(t, "asked"))
		}
		t.Fatalf("after four attempts, Leader() = %v, want %v", p.Leader(), leaders[len(leaders)-1])
	})
}
