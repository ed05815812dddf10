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
		{"SET a 1", 0},
		{"PEXPIREAT a 1000", 0},
		{"INCR a", 1000},
		{"PEXPIREAT a 2000", 1000},
		{"RENAME a b", 2000},
		{"APPEND b x", 2000},
		{"COPY b c DB 3", 2000},
		{"SET b 1 KEEPTTL", 2000},
		{"SET b 1 PXAT 3000", 0},
		{"SET b 2 PXAT 4000 XX", 3000},
		{"PERSIST b", 4000},
		{"INCR b", 0},
		{"RESTORE l 5000 x REPLACE ABSTTL", 0},
		{"MSET l 1 b 2", 0},
		{"INCR l", 0},
		{"HPEXPIREAT h 6000 FIELDS 1 f", 0},
		{"HSET h g 1", 6000},
		{"PEXPIREAT h 9000", 6000},
		{"PERSIST h", 6000},
		{"HSET h g 2", 6000},
		{"MSETEX 2 m 1 n 1 PXAT 7000", 0},
		{"PEXPIREAT n 8000", 7000},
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
	e.flush(0)
	e.swap(3, 4)
	if at := e.get(databaseKey{4, "c"}); at != 2000 {
		t.Errorf("after swapping databases 3 and 4, the copied key expires at %d, want 2000", at)
	}
}
