package statemachine

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// counter is a test fixture in which one client increments keys in a partition. The client numbers
// its writes within a session, and the group stores each result under that sequence number in order
// to recognize a retry.
//
// The embedded groupWithTable pairs a Group with its key-value table. Its apply method applies an
// entry at the next log index, with a timestamp of 1,000,000 ms plus that index, and passes the
// results to a callback.
type counter struct{ *groupWithTable }

// incr applies an increment of key with the given sequence number, and returns its result.
func (c counter) incr(key string, seq uint64) (r command.Result, err error) {
	// A session ID starts with its creation time, here 1,000,000 ms to match the fixture's clock.
	id := command.Session{ID: [16]byte{0, 0, 0, 0, 0, 15, 0x42, 0x40}, Seq: seq}
	// Add 1 to the key, and set no expiration time (0).
	entry := command.AppendIncr(command.BeginSession(nil, id), []byte(key), 1, 0)
	err = c.apply(entry, command.SinkFunc(func(_ int, result *command.Result) { r = *result }))
	return r, err
}

// Each step increments the same key. A step that reuses a sequence number is a retry, and must
// return the value from its first attempt instead of incrementing again.
func TestApply_RetryGetsTheStoredResultAndChangesNothing(t *testing.T) {
	c := counter{newGroupWithTable(t)}
	for _, step := range []struct {
		seq  uint64
		want int64
		// The second, fourth and fifth steps are retries.
	}{{1, 1}, {1, 1}, {2, 2}, {1, 1}, {2, 2}, {3, 3}} {
		if r, err := c.incr("likes", step.seq); err != nil || r.Status != wire.OK || r.Int != step.want {
			t.Fatalf("incr(seq %d) = %+v, %v; want %d", step.seq, r, err, step.want)
		}
	}
}

// A write can reach the log after a split has moved its key to another partition. It must then be
// rejected without creating a key or a session, so that the client can safely resend it to the new
// owner.
func TestApply_RejectedWriteOnlyConsumesItsIndex(t *testing.T) {
	c := counter{newGroupWithTable(t)}
	// Move slots 1 and up, which include the slot of "likes", to the new partition 5.
	if err := c.apply(split(1, 5), nil); err != nil {
		t.Fatal(err)
	}
	before := c.State()
	if _, err := c.incr("likes", 1); err != ErrMoved {
		t.Fatalf("incr of a moved key returned error %v, want ErrMoved", err)
	}
	// The rejected entry advances the index, but not the timestamp.
	before.Index++
	if after := c.State(); after != before || c.Sessions() != 0 || c.table.Len() != 0 {
		t.Errorf("after a rejected write, State() = %+v with %d sessions and %d keys, want %+v with no "+
			"sessions or keys", after, c.Sessions(), c.table.Len(), before)
	}
}
