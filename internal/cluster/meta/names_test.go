package meta

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Each case lists the members and their expected display names. Members that share a name are
// distinguished by their port, and if that is equal too, by a prefix of their ID in hex. Member 1's
// ID starts with 3f01. A member without a name is called "node".
func TestNameOf_IsUniqueForEachMember(t *testing.T) {
	member := func(id byte, name, addr string) Member {
		return Member{NodeInfo: NodeInfo{ID: ring.NodeID{0x3f, id}, Name: name, Addr: addr}}
	}
	// twin's ID differs from that of member 1 only in the last byte, so NameOf has to print both
	// IDs in full.
	twin := member(1, "db1", "b:8342")
	twin.ID[15] = 1
	for _, c := range []struct {
		members []Member
		want    string
	}{
		{[]Member{member(1, "db1", "a:8342"), member(2, "db2", "b:8342"), member(3, "", "c:8342")}, "db1 db2 node"},
		{[]Member{member(1, "pc", "[::1]:7012"), member(2, "pc", "[::1]:7022"), member(3, "db", "a:7012")}, "pc:7012 pc:7022 db"},
		{[]Member{member(1, "db1", "a:8342"), member(2, "db1", "a:8342"), member(3, "db2", "b:8342")}, "db1/3f01 db1/3f02 db2"},
		{[]Member{member(1, "pc", "a:7012"), member(2, "pc", "a:7022"), member(3, "pc", "a:7012")}, "pc:7012/3f01 pc:7022 pc:7012/3f03"},
		{
			[]Member{member(1, "db1", "a:8342"), twin, member(2, "db1", "c:8342")},
			"db1/3f010000000000000000000000000000 db1/3f010000000000000000000000000001 db1/3f02",
		},
	} {
		s := State{Members: c.members}
		var names []string
		for _, m := range s.Members {
			names = append(names, s.NameOf(&m))
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("NameOf() for each member = %s, want %s", got, c.want)
		}
	}
}

func TestUpdateMember_ChangesTheNameUnlessItIsInvalid(t *testing.T) {
	d := NodeInfo{ID: nodeID(1), Name: "old", Addr: "a:1", PeerAddr: "a:2"}
	first := Member{NodeInfo: d}
	s := Bootstrap(nodeID(9), first, 1, 3)
	// Only the first name is valid, so it must survive all of the later updates.
	for _, d.Name = range []string{"new", "a b", "a:1", "a/b", "a\n", strings.Repeat("a", maxName+1)} {
		_, result := (&UpdateMember{d}).apply(s)
		restored, err := Decode(s.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if got := restored.Members[0].Name; got != "new" || (result.Code == OK) != (d.Name == "new") {
			t.Errorf("UpdateMember with the name %q returned %v and left the name %q, want only "+
				`"new" to be accepted`, d.Name, result.Code, got)
		}
	}
}
