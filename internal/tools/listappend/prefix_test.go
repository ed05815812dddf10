package listappend

import "testing"

// TestCheckPrefix_AllowsOnlyPrefixesOfASerialOrder checks captured states, such as backups, against
// the history that produced them. An empty anomaly means that the state is valid.
//
// The notation is defined by parse. For example, "1 2 ok a+1 b=" is a successful transaction that
// runs from time 1 to time 2, appends 1 to list a and finds list b empty. An "unknown write" is one
// whose outcome the client never learned.
func TestCheckPrefix_AllowsOnlyPrefixesOfASerialOrder(t *testing.T) {
	for _, c := range []struct {
		name, history, state string
		want                 Anomaly
	}{
		// The state is written as one transaction. "3 9 ok a=1 b=2" holds a = [1] and b = [2], and
		// must include every write acknowledged before time 3 and none sent after time 9.
		{"a prefix", "1 2 ok a+1 b+2; 3 4 ok a+3; 5 6 ok a=1,3", "3 9 ok a=1 b=2", ""},
		{"independent writes reordered", "1 2 ok a+1; 3 4 ok a=1 b=; 5 6 ok b+2", "0 9 ok a= b=2", ""},
		// The write was never acknowledged, so the state may omit it even though a reader saw it.
		{"an unknown write is missing", "1 2 unknown a+1; 3 4 ok a=1", "8 9 ok a=", ""},
		{"torn", "1 2 ok a+1 b+2", "0 9 ok a=1 b=", Cycle},
		{"an unknown write is torn", "1 2 unknown a+1 b+2", "0 9 ok a=1 b=", Cycle},
		// In these two cases, a read orders the two writers, and the state includes only the later
		// one.
		{"write included without the value it read", "1 2 ok a+1; 3 4 ok a=1 b+2", "0 9 ok a= b=2", Cycle},
		{"write included without an earlier reader", "1 2 ok a= b+2; 3 4 ok a+1", "0 9 ok a=1 b=", Cycle},
		{"a hole", "1 2 ok a+1; 3 4 ok a+2; 5 6 ok a=1,2", "0 9 ok a=2", Diverged},
		// These states violate their time bounds.
		{"too old", "1 2 ok a+1", "3 9 ok a=", Cycle},
		{"too new", "5 6 ok a+1", "0 4 ok a=1", Cycle},
		{"an unknown write is too new", "5 6 unknown a+1", "0 4 ok a=1", Cycle},
		{"aborted", "1 2 failed a+1", "0 9 ok a=1", Aborted},
		{"doubled", "1 2 ok a+1", "0 9 ok a=1,1", Doubled},
	} {
		var got Problem
		if problems := CheckPrefix(parse(c.history), parse(c.state)[0]); len(problems) > 0 {
			got = problems[0]
		}
		if got.Anomaly != c.want {
			t.Errorf("%s: CheckPrefix() = %v, want %q", c.name, got, c.want)
		}
	}
}
