//go:build integration || long

package follow

import (
	"strings"
	"testing"
)

// TestExpiry_ReturnsTheDeadlineOfEachCommand feeds a sequence of commands to the expiry tracker.
// Each step lists the command's deadline: the time before which VegaDB must execute it, because a
// key that it depends on expires then. Zero means no deadline.
func TestExpiry_ReturnsTheDeadlineOfEachCommand(t *testing.T) {
	e := newExpiries()
	for _, step := range []struct {
		command string
		before  int64
	}{
		// A command's deadline is the expiration time from before the command runs. A new time
		// affects only later commands.
		{"SET a 1", 0},
		{"PEXPIREAT a 1000", 0},
		{"INCR a", 1000},
		{"PEXPIREAT a 2000", 1000},
		// RENAME and COPY carry the time over to the destination, and KEEPTTL preserves it.
		{"RENAME a b", 2000},
		{"APPEND b x", 2000},
		{"COPY b c DB 3", 2000},
		{"SET b 1 KEEPTTL", 2000},
		// A plain SET does not depend on the old value, so it has no deadline. With XX, it does.
		{"SET b 1 PXAT 3000", 0},
		{"SET b 2 PXAT 4000 XX", 3000},
		{"PERSIST b", 4000},
		{"INCR b", 0},
		// RESTORE and MSET also replace their keys, and MSET clears the time.
		{"RESTORE l 5000 x REPLACE ABSTTL", 0},
		{"MSET l 1 b 2", 0},
		{"INCR l", 0},
		// A field expires at 6000. Changing or removing the key's own TTL does not postpone that.
		{"HPEXPIREAT h 6000 FIELDS 1 f", 0},
		{"HSET h g 1", 6000},
		{"PEXPIREAT h 9000", 6000},
		{"PERSIST h", 6000},
		{"HSET h g 2", 6000},
		// MSETEX sets the time of all its keys, not only the first.
		{"MSETEX 2 m 1 n 1 PXAT 7000", 0},
		{"PEXPIREAT n 8000", 7000},
		// DEL clears the field's time too.
		{"DEL h", 0},
		{"HSET h g 1", 0},
	} {
		r := &request{}
		for word := range strings.FieldsSeq(step.command) {
			r.args = append(r.args, []byte(word))
		}
		keys, _ := keysOf(r)
		if got := e.observe(r, keys); got != step.before {
			t.Errorf("%s: deadline = %d, want %d", step.command, got, step.before)
		}
	}
	// The COPY above created c in database 3. Its time must survive a flush of database 0, and
	// follow the key in a SWAPDB.
	e.flush(0)
	e.swap(3, 4)
	if at := e.get(databaseKey{4, "c"}); at != 2000 {
		t.Errorf("after swapping databases 3 and 4, the copied key expires at %d, want 2000", at)
	}
}
