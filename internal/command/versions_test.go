package command

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests the rules that keep rolling upgrades safe. The cluster version is a feature level
// that is raised only when every node supports it, and each log entry records the version at which
// it must run. An entry consists of ops, which are basic operations such as put, or calls of a
// named command. A node must never log an op, command or option that an older replica could not
// apply.

// Every op and op flag added after release 0.6.0 must be listed in newerOps with the cluster
// version that introduced it. Otherwise, it could be written to the log while older nodes are
// unable to apply it.
func TestOps_AddedAfterRelease060HaveAClusterVersion(t *testing.T) {
	// originalFlags maps each op code to the bit mask of the flags that it supported in release
	// 0.6.0, whereas formats describes the current ops. Update this table only when Oldest is raised.
	originalFlags := map[int]OpFlags{
		1: 0x3f, 2: 0x54, 3: 0x20, 4: 0, 5: 0x1f, 6: 0x10, 7: 0, 8: 0x1f, 9: 0x20, 10: 0x04, 11: 0x03,
		12: 0, 13: 0x20, 14: 0x07, 15: 0x03, 16: 0xff, 17: 0, 18: 0, 19: 0x20, 20: 0, 21: 0x01, 22: 0,
		23: 0, 24: 0, 25: 0, 26: 0, 27: 0,
	}
	for code := 1; code < len(formats); code++ {
		flags, known := originalFlags[code]
		for _, newer := range newerOps {
			if int(newer.code) != code || newer.introduced <= clusterversion.Oldest {
				continue
			}
			flags |= newer.flags
			// An element of newerOps without flags introduces the op itself, with all of its flags.
			if newer.flags == 0 {
				flags = formats[code].flags
				known = true
			}
		}
		if !known || flags != formats[code].flags {
			t.Errorf("op %d supports flags %#x, but only flags %#x have a cluster version (op itself has "+
				"one: %v); add it to newerOps",
				code, formats[code].flags, flags, known)
		}
	}
}

// newTableOf returns a command table in which a made-up data type, a command (T.MOVE) and a command
// option (LOUD) were all introduced in cluster version v.
func newTableOf(t *testing.T, v clusterversion.Version) *Table {
	// mark implements T.MARK key value [QUIET] [LOUD].
	mark := func(c *Call) {
		value := c.Args[2]
		for _, arg := range c.Args[3:] {
			switch {
			case c.IsOption(arg, "LOUD"):
				value = bytes.ToUpper(value)
			case !strings.EqualFold(string(arg), "quiet"):
				c.W.Error(ErrSyntax)
				return
			}
		}
		c.PutBlob(c.Args[1], store.KindBloom, value, 0)
		c.W.OK()
	}
	move := func(c *Call) { c.Move(c.Args[1], c.Args[2], 0); c.W.OK() }
	loud := map[string]clusterversion.Version{"LOUD": v}
	typ := completeType("t.size")
	typ.Introduced = v
	typ.Commands = append(typ.Commands, InGroup("things", []*Spec{
		{
			Name: "t.mark", Flags: FlagWrite, KeyFlags: "OW", Syntax: "key value [QUIET] [LOUD]",
			NewOptions: loud, Do: mark,
		},
		{Name: "t.plain", Like: "t.mark", Syntax: "key value [LOUD]"},
		{
			Name: "t.move", Flags: FlagWrite, KeyFlags: "RW", LastKey: 2, Syntax: "key key",
			Do: move, Introduced: v,
		},
	})...)
	table, err := NewTable([]*Type{typ})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// callAt returns a log entry of cluster version v that calls the command in line.
func callAt(v clusterversion.Version, line string) []byte {
	entry := AppendCall(Begin(nil), bytes.Fields([]byte(line)))
	SetVersion(entry, v)
	return entry
}

// While nodes a and b run an older release, CheckEntry must reject entries that use version 7
// features, and name those nodes. An empty want means that the entry is accepted; in the first
// case, "loud" is a key and a value rather than the option. A nil gate stands for a fully upgraded
// cluster.
func TestCheckEntry_RejectsEntriesThatOlderNodesCannotApply(t *testing.T) {
	table := newTableOf(t, clusterversion.V7)
	gate := &clusterversion.Gate{Behind: func(clusterversion.Version) []string { return []string{"a", "b"} }}
	const advice = " needs cluster version 7: upgrade nodes a, b"
	for _, c := range []struct {
		entry []byte
		want  string
	}{
		{callAt(6, "t.mark loud loud QUIET"), ""},
		{callAt(6, "t.mark k v quiet loud"), "the option LOUD of T.MARK" + advice},
		{callAt(6, "t.plain k v nonsense"), "wrong number of arguments"},
		{callAt(6, "t.move a b"), "T.MOVE" + advice},
		// This entry comes from a node that already knows that the cluster version was raised.
		{callAt(7, "t.move a b"), ""},
		{AppendStore(Begin(nil), []byte("k"), store.KindBloom, nil, 0), "the type something" + advice},
	} {
		err := table.CheckEntry(c.entry, gate)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("CheckEntry(%q) = %v, want %q", c.entry, err, c.want)
		}
		if err := table.CheckEntry(c.entry, nil); err != nil {
			t.Errorf("at the newest cluster version, CheckEntry(%q) = %v, want nil", c.entry, err)
		}
	}
}

// A command must behave as it did at the cluster version stored in its entry. While applying an
// entry, the Applier can also record its effects, a list of ops that reproduce its changes. If the
// command uses a newer feature and calls do not carry a version yet, its effects must be basic ops
// that version 1 understands, rather than a call of the command.
func TestApply_RunsAnEntryAtItsOwnVersionAndRecordsEffectsOfVersion1(t *testing.T) {
	a := NewApplier(newTableOf(t, clusterversion.V5))
	data := store.New(store.Options{})
	defer data.Close()
	var effects Effects
	a.SetEffects(&effects)
	for i, c := range []struct {
		entry   []byte
		reply   string
		effects []string
	}{
		// At version 3, LOUD is not an option yet. Each effect below is written as "op key value".
		{callAt(4, "t.mark k v loud"), "-ERR syntax error\r\n", nil},
		// This request uses no new feature, so it is recorded as a call, which has no key or value
		// field.
		{callAt(5, "t.mark k v quiet"), "+OK\r\n", []string{"call  "}},
		// LOUD and T.MOVE are new, so their results are recorded instead. LOUD turns v into V.
		{callAt(5, "t.mark k v loud"), "+OK\r\n", []string{"store k V"}},
		{callAt(5, "t.move k other"), "+OK\r\n", []string{"delete k ", "store other V"}},
	} {
		effects.Reset(0)
		var reply string
		if err := a.Apply(data, uint64(i+1), c.entry,
			SinkFunc(func(_ int, r *Result) { reply = string(r.Bytes) })); err != nil {
			t.Fatal(err)
		}
		var got []string
		for ops := effects.Ops; len(ops) > 0; {
			var e Effect
			var err error
			if ops, err = e.Decode(ops); err != nil {
				t.Fatal(err)
			}
			got = append(got, e.Name+" "+string(e.Key)+" "+string(e.Value))
		}
		if reply != c.reply || !slices.Equal(got, c.effects) || effects.ExtraOps != max(len(got)-1, 0) {
			t.Errorf("applying %q: got reply %q and effects %q (%d extra ops), want %q and %q",
				c.entry, reply, got, effects.ExtraOps, c.reply, c.effects)
		}
	}
}

// The cluster version shares the first byte of an entry with two flags. Adding a session or
// splitting a commit must preserve all of them.
func TestSetVersion_SurvivesASessionAndATransaction(t *testing.T) {
	entry := SetSession(callAt(2, "get k"), Session{Seq: 2, After: 1})
	if s, _ := EntrySession(entry); VersionOf(entry) != 2 || s.After != 1 {
		t.Errorf("after SetSession, version = %d and predecessor = %d, want 2 and 1", VersionOf(entry), s.After)
	}
	// Build a transaction's entry at version 2, with one no-op at time 1. PackSortedSets sets a
	// header flag that selects a more compact layout for sorted sets. The writes that SplitCommit
	// extracts from the entry must keep both the version and the flag.
	commit := NewCommit(MaxValueBytes, clusterversion.V2)
	commit.Execute(1, AppendClock(nil), 1)
	PackSortedSets(commit.Entry(), clusterversion.V4)
	parts, err := theTable.SplitCommit(commit.Entry())
	if err != nil || VersionOf(parts.Writes()) != 2 {
		t.Errorf("SplitCommit returned writes %q and error %v, want an entry of version 2", parts.Writes(), err)
	}
	if h, _, err := decodeHeader(SetSession(parts.Writes(), Session{Seq: 1})); err != nil || !h.packLarger {
		t.Errorf("SetSession did not preserve the flag set by PackSortedSets (decode error: %v)", err)
	}
}
