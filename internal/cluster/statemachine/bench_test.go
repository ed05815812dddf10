package statemachine

import (
	"encoding/binary"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

// BenchmarkApply measures applying a log entry that puts a 64-byte value, and the extra cost of
// deduplicating retries. A write that belongs to a client session carries a sequence number, and
// the group stores its result until a later write acknowledges it. The "plain" case has no session,
// and "session/N" simulates a client with N unacknowledged writes in flight.
func BenchmarkApply(b *testing.B) {
	for _, c := range []struct {
		name     string
		inFlight uint64 // 0 means no session
	}{{"plain", 0}, {"session/1", 1}, {"session/16", 16}, {"session/256", 256}} {
		b.Run(c.name, func(b *testing.B) {
			// Create group 1 with the full command table and an empty log, and an empty key-value
			// table.
			g := NewGroup(types.Table(), 1, State{})
			tab := newTable(b)
			e := command.Begin(nil)
			session := command.Session{}
			// A session ID starts with its creation time. It matches the entry's timestamp, so the
			// session is valid.
			binary.BigEndian.PutUint64(session.ID[:], 1000)
			if c.inFlight > 0 {
				e = command.BeginSession(nil, session)
			}
			e = command.AppendPut(e, []byte("key-of-16-bytes."), make([]byte, 64), command.PutOp{})
			command.SetTimestamp(e, 1000)
			b.ReportAllocs()
			index := uint64(0)
			for b.Loop() {
				index++
				if c.inFlight > 0 {
					session.Seq = index
					// Acknowledge all but the last inFlight writes, so that the group stores that
					// many results.
					session.Acked = index - min(index, c.inFlight)
					e = command.SetSession(e, session)
				}
				// Apply the entry in term 1. The nil callback discards its results.
				if err := g.Apply(tab, index, 1, e, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
