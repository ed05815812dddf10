package request

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A front end decodes every frame into the same struct, so a field whose flag is not set may still
// hold a value from an earlier frame.
func TestSetFrame_IgnoresFieldsWithoutTheirFlag(t *testing.T) {
	frame := wire.Request{
		Op: wire.OpPut, DeadlineMs: 30, Consistency: wire.SessionReads, Acks: wire.AcksLeader,
		Durability: wire.DurabilityAlways, Sequence: 7, Acknowledged: 5, After: 6, AfterPartition: 3,
		Flags: wire.FlagDeadline | wire.FlagConsistency | wire.FlagDurability | wire.FlagSession | wire.FlagAfter,
	}
	// With the flags set, each field must reach Options. WantsIndex follows from SessionReads, and
	// InStream from FlagAfter.
	var r Request
	r.SetFrame(&frame)
	want := Options{
		Native: true, DeclaresWrite: true, Timeout: 30 * time.Millisecond, WantsIndex: true,
		Durability: wire.DurabilityAlways, LeaderAcks: true,
		Retryable: true, Session: command.Session{Seq: 7, Acked: 5, After: 6},
		InStream: true, NamesPredecessor: true, PredecessorPartition: 3,
	}
	if r.Options != want {
		t.Errorf("with flags: Options = %+v, want %+v", r.Options, want)
	}

	// Clear the flags but leave the fields. Only the defaults for a native write may remain.
	frame.Flags = 0
	frame.OpFlags = wire.WriteIfPresent // the same bit as wire.CommandAwait
	r.SetFrame(&frame)
	if want := (Options{Native: true, DeclaresWrite: true}); r.Options != want || r.Level != wire.Linearizable {
		t.Errorf("without flags: Options = %+v and Level = %d, want %+v and Linearizable", r.Options, r.Level, want)
	}
}

func TestCopy_OwnsThePrefixOfAScan(t *testing.T) {
	input := []byte("shop:")
	var c Copy
	c.Set(&Request{Form: NativeQuery, Query: &Query{Code: wire.OpScan, Scan: wire.ScanBody{Prefix: input}}})
	// Overwrite the input, as a front end does when it reuses its read buffer.
	clear(input)
	if got := string(c.Query.Scan.Prefix); got != "shop:" {
		t.Errorf(`after the input was cleared, the copied prefix = %q, want "shop:"`, got)
	}
	c.Set(&Request{})
	if c.Query != nil {
		t.Error("after copying a request without a query, Query is still set, want nil")
	}
}

// Routers from release 0.3.0 send these requests without the client's consistency level, so the
// server must default to linearizable.
func TestSetFrame_DefaultsScriptsAndRouterScansToLinearizable(t *testing.T) {
	// A script arrives as a COMMAND that is not declared read-only.
	script := wire.Request{Op: wire.OpCommand}
	scan := wire.Request{Op: wire.OpScan, OpFlags: wire.ScanKeysOnly | wire.ScanOneDatabase}
	for _, frame := range []wire.Request{script, scan} {
		var without, with Request
		without.SetFrame(&frame)
		// With the flag, the frame's zero Consistency explicitly asks for the server's default
		// level.
		frame.Flags = wire.FlagConsistency
		with.SetFrame(&frame)
		if without.Level != wire.Linearizable || with.Level != wire.ConsistencyDefault {
			t.Errorf("%v has level %v without FlagConsistency and %v with it, want linearizable and default",
				frame.Op, without.Level.Name(), with.Level.Name())
		}
	}
}
