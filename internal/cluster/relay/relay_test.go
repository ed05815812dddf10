package relay

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

func everyNode(ring.NodeID) bool { return true }

// receiver simulates a node that applies the relay's updates.
type receiver struct {
	cursor Cursor
	states map[ring.NodeID]string
}

// apply passes an update through the wire encoding, and applies it unless it is out of sequence. It
// reports whether the update was applied.
func (r *receiver) apply(t *testing.T, sent Update) (complete bool) {
	t.Helper()
	u, err := DecodeUpdate(sent.Append(nil))
	if err != nil {
		t.Fatal(err)
	}
	r.cursor, complete = r.cursor.After(&u)
	if complete {
		for _, e := range u.Entries {
			r.states[e.Node] = string(e.State)
		}
	}
	return complete
}

// The test loses, duplicates and reorders updates at random, and occasionally replaces the relay. A
// single reply from the current relay must then bring the receiver up to date.
func TestTable_OneReplyRepairsLostAndLateUpdates(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		table := NewTable(1)
		want := map[ring.NodeID]string{}
		r := &receiver{states: map[ring.NodeID]string{}}
		var inFlight []Update
		for range 100 {
			// The number of values in a case is its weight. Cases 1 to 5 broadcast an update, 6 and
			// 7 reply to a report, and 8 to 12 deliver any earlier update, which stays in flight
			// and may arrive again. The default case changes the state of one of eight nodes.
			switch rng.IntN(20) {
			case 0: // a new relay takes over, and every node reports to it
				table = NewTable(table.source + 1)
				for node, state := range want {
					table.Set(Entry{node, 1, []byte(state)})
				}
			case 1, 2, 3, 4, 5:
				if u, ok := table.Publish(); ok {
					inFlight = append(inFlight, u)
				}
			case 6, 7:
				inFlight = append(inFlight, table.Since(r.cursor))
			case 8, 9, 10, 11, 12:
				if len(inFlight) > 0 {
					r.apply(t, inFlight[rng.IntN(len(inFlight))])
				}
			default:
				e := Entry{ring.NodeID{byte(rng.IntN(8))}, 1, []byte{byte(rng.IntN(3))}}
				table.Set(e)
				want[e.Node] = string(e.State)
			}
		}
		if !r.apply(t, table.Since(r.cursor)) || !maps.Equal(r.states, want) {
			t.Fatalf("seed %d: receiver's states = %q, want %q", seed, r.states, want)
		}
	}
}

func TestTable_IdenticalReportsProduceNoUpdate(t *testing.T) {
	table := NewTable(1)
	report := func() {
		for node := range byte(100) {
			table.Set(Entry{ring.NodeID{node}, 1, []byte("state")})
		}
		table.SetMembers(everyNode, nil)
	}
	report()
	first, _ := table.Publish()
	cursor, _ := Cursor{}.After(&first)
	report()
	if u, ok := table.Publish(); ok {
		t.Errorf("after identical reports, Publish() = %+v, want no update", u)
	}
	// An up-to-date node receives only the fixed header of updateBytes.
	if u := table.Since(cursor); len(u.Append(nil)) != updateBytes {
		t.Errorf("Since(up-to-date cursor) = %+v, want an empty update", u)
	}
	// Node 7 restarts. Its state is the same, but Boot changes from 1 to 2, which must be
	// published.
	table.Set(Entry{ring.NodeID{7}, 2, []byte("state")})
	if u, _ := table.Publish(); len(u.Entries) != 1 || u.Entries[0].Boot != 2 {
		t.Errorf("after a restart, Publish() = %+v, want one entry with Boot 2", u)
	}
}

func TestTable_DropsSilentAndRemovedNodes(t *testing.T) {
	table := NewTable(1)
	heard := ring.NodeID{1}
	silent := ring.NodeID{2}
	removed := ring.NodeID{3}
	for _, node := range []ring.NodeID{heard, silent, removed} {
		table.Set(Entry{Node: node})
	}
	table.Publish()
	table.SetMembers(func(node ring.NodeID) bool { return node != removed }, []ring.NodeID{silent})
	if u, ok := table.Publish(); !ok || len(u.Silent) != 1 || u.Silent[0] != silent {
		t.Errorf("after a node went silent, Publish() = %+v, want that node listed as silent", u)
	}
	if u := table.Since(Cursor{}); len(u.Entries) != 1 || u.Entries[0].Node != heard {
		t.Errorf("Since(zero cursor) returned entries %+v, want only the responsive member", u.Entries)
	}
	table.Heard(silent)
	if u, ok := table.Publish(); !ok || len(u.Silent) != 0 {
		t.Errorf("after Heard, Publish() = %+v, want an update with no silent nodes", u)
	}
}

// FuzzDecode checks that any input that decodes successfully encodes back to the same bytes. The
// seeds are all prefixes of a valid update.
func FuzzDecode(f *testing.F) {
	// The values are arbitrary: source 1, versions 2 to 3, silent node 4, and an entry for node 5
	// with Boot 6.
	encoded := (&Update{1, 2, 3, []ring.NodeID{{4}}, []Entry{{ring.NodeID{5}, 6, []byte("state")}}}).Append(nil)
	for length := range len(encoded) + 1 {
		f.Add(encoded[:length])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if u, err := DecodeUpdate(b); err == nil && !bytes.Equal(u.Append(nil), b) {
			t.Errorf("DecodeUpdate(%x) = %+v, which encodes to different bytes", b, u)
		}
		if r, err := DecodeReport(b); err == nil && !bytes.Equal(r.Append(nil), b) {
			t.Errorf("DecodeReport(%x) = %+v, which encodes to different bytes", b, r)
		}
	})
}
