package redo_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/hash"
)

// futureTable returns the hash commands, and two commands that show what a later release might do.
// The newest cluster version has added T.NEW key field, which sets a field to "new". It has also
// fixed T.OLD key field, which now sets a field to "fixed" instead of "broken".
func futureTable(t *testing.T) *command.Table {
	set := func(c *command.Call, value string) {
		c.Open(c.Args[1], store.KindHash).Set(c.Args[2], []byte(value))
		c.W.OK()
	}
	old := func(c *command.Call) {
		if c.Fixed(command.Fix(clusterversion.Newest)) {
			set(c, "fixed")
		} else {
			set(c, "broken")
		}
	}
	typ := hash.Type()
	typ.Commands = append(typ.Commands, command.InGroup("hash", []*command.Spec{
		{Name: "t.old", Flags: command.FlagWrite, KeyFlags: "RW", Syntax: "key field", Do: old},
		{
			Name: "t.new", Flags: command.FlagWrite, KeyFlags: "RW", Syntax: "key field",
			Introduced: clusterversion.Newest, Do: func(c *command.Call) { set(c, "new") },
		},
	})...)
	table, err := command.NewTable([]*command.Type{typ})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// Release 0.5.0 must be able to read what a cluster records before it reaches version 6.
func TestRecord_HasNoVersionBeforeVersion6AndReplaysAsVersion1(t *testing.T) {
	table := futureTable(t)
	source := commandtest.New(t, table, 2)
	source.Version = clusterversion.V5
	r := record(source, "T.OLD h f")
	if want := command.AppendCall(nil, bytes.Fields([]byte("T.OLD h f"))); !bytes.Equal(r.Ops, want) {
		t.Errorf("the recorded ops are %q, want %q", r.Ops, want)
	}
	replica := commandtest.New(t, table, 2)
	if err := redo.NewApplier(table).Apply(replica.Data, r); err != nil {
		t.Fatal(err)
	}
	if got := replica.Line("HGET h f"); !strings.Contains(got, "broken") {
		t.Errorf("after the replay, HGET = %q, want the result of version 1", got)
	}
}

// The longer field makes the op so large that an OpReader abridges it.
func TestReaders_AskForAnUpgradeAtANewerVersion(t *testing.T) {
	table := futureTable(t)
	for _, fieldBytes := range []int{1, 2 << 20} {
		x := commandtest.New(t, table, 2)
		var e command.Effects
		e.Reset(x.Now)
		x.Applier.SetEffects(&e)
		x.Run([][]byte{[]byte("HSET"), []byte("h"), bytes.Repeat([]byte("f"), fieldBytes), []byte("v")})
		r := &changelog.Record{Index: x.Index, Time: x.Now, Ops: e.Ops}
		lazy := &changelog.Record{Unread: io.NewSectionReader(bytes.NewReader(r.Ops), 0, int64(len(r.Ops)))}
		readAll := func() map[string]error {
			reader := redo.OpReader{Commands: table}
			ignore := func(*redo.Op) error { return nil }
			return map[string]error{
				"Applier":       redo.NewApplier(table).Apply(commandtest.New(t, table, 2).Data, r),
				"EachCommand":   redo.EachCommand(table, r, func(*changelog.Command) {}),
				"OpReader":      reader.Each(r, ignore),
				"lazy OpReader": reader.Each(lazy, ignore),
			}
		}
		for name, err := range readAll() {
			if err != nil {
				t.Errorf("%s cannot read a field of %d bytes: %v", name, fieldBytes, err)
			}
		}
		r.Ops[2] = clusterversion.Newest + 1 // the version follows the op's code and flags
		for name, err := range readAll() {
			if !errors.Is(err, command.ErrNewer) {
				t.Errorf("at a newer version, %s returned %v, want %v", name, err, command.ErrNewer)
			}
		}
	}
}
