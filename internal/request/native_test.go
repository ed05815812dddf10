package request

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// SetFrame translates the header of a native (binary protocol) request, called a frame, into
// Request.Options. Each optional header field has a flag that marks it as present. The server
// decodes every frame into the same struct, so a field whose flag is not set may still hold a value
// from an earlier frame, and must be ignored.
//
// The test uses a PUT with arbitrary but distinct values. Sequence and Acknowledged let the server
// detect a retry, and After and AfterPartition identify an earlier request that must take effect
// first.
func TestSetFrame_IgnoresFieldsWithoutTheirFlag(t *testing.T) {
	frame := wire.Request{
		Op: wire.OpPut, DeadlineMs: 30, Consistency: wire.SessionReads, Acks: wire.AcksLeader,
		Durability: wire.DurabilityAlways, Sequence: 7, Acknowledged: 5, After: 6, AfterPartition: 3,
		Flags: wire.FlagDeadline | wire.FlagConsistency | wire.FlagDurability | wire.FlagSession | wire.FlagAfter,
	}
	// With the flags set, each field must reach Options. Two options are derived: WantsIndex,
	// because a client that uses SessionReads needs each reply's log index for its next read, and
	// InStream, because a request with a predecessor is part of an ordered sequence.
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
	// This PUT flag uses the same bit as wire.CommandAwait, so SetFrame must not mistake it for
	// that flag and set Options.Awaits.
	frame.OpFlags = wire.WriteIfPresent
	r.SetFrame(&frame)
	if want := (Options{Native: true, DeclaresWrite: true}); r.Options != want || r.Level != wire.Linearizable {
		t.Errorf("without flags: Options = %+v and Level = %d, want %+v and Linearizable", r.Options, r.Level, want)
	}
}

// A Copy keeps a request after the connection has reused its read buffer, so it must not share the
// scan's key prefix with the original. When the Copy is reused, it must not keep the old query
// either.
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

// Clients from releases before 0.4.0 send scripts without a consistency level, and rely on them
// being linearizable.
func TestSetFrame_DefaultsScriptsToLinearizable(t *testing.T) {
	// A script arrives as a COMMAND that is not declared read-only.
	frame := wire.Request{Op: wire.OpCommand}
	var without, with Request
	without.SetFrame(&frame)
	// With the flag, the frame's zero Consistency explicitly asks for the server's default level.
	frame.Flags = wire.FlagConsistency
	with.SetFrame(&frame)
	if without.Level != wire.Linearizable || with.Level != wire.ConsistencyDefault {
		t.Errorf("a script has level %v without FlagConsistency and %v with it, want linearizable and default",
			without.Level.Name(), with.Level.Name())
	}
}
