//go:build integration || long

package undo

import (
	"errors"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Each history contains a huge value and is replayed twice, the second time without any free
// memory. The second replay must fail if and only if the selected keys depend on the huge value.
func TestReplay_LoadsOnlyDependenciesOfSelectedKeys(t *testing.T) {
	// Each row has a name, the keys to replay (an empty Selection means all keys), the history, and
	// whether the replay must load a HUGE (8 MiB) value. In a history, "snapshot" takes the base
	// snapshot, "flush" flushes all databases, and "wait" advances the clock by 10 ms, past a TTL
	// of 9 ms. An ExpiredBy of 1<<62 means that the state is used in the far future, when every TTL
	// has run out.
	//
	// For example, in "a source", k is derived from the list big through RPOPLPUSH and RENAME, so
	// big must be loaded even though only k is selected.
	key := Selection{Key: &Key{Name: "k"}}
	keyInDB1 := string(Key{1, "k"}.Stored())
	for _, c := range []struct {
		name     string
		only     Selection
		log      []string // commands separated by semicolons form one transaction
		needsBig bool
	}{
		{"another key in the snapshot", key, []string{"SET big HUGE", "SET k 1", "snapshot", "INCR k"}, false},
		{"other keys in the same record",
			key, []string{"SET k 1; SET big HUGE; RPUSH list a HUGE b; APPEND k 2"}, false},
		{"the same name in another database", key, []string{"SET " + keyInDB1 + " HUGE", "SET k 1"}, false},
		{"an overwritten value", key, []string{"SET k HUGE", "snapshot", "APPEND k 1", "SET k 1"}, false},
		{"an overwritten source", key, []string{"SET a HUGE", "COPY a k", "SET b 1", "RENAME b k"}, false},
		{"a command that only reads the key", key, []string{"SET k 1", "SET big HUGE", "BITOP OR both k big"}, false},
		{"a source", key, []string{"RPUSH big HUGE 1", "snapshot", "RPOPLPUSH big a", "RENAME a k"}, true},
		{"another database", Selection{Databases: []int{1}}, []string{"SET big HUGE", "SET " + keyInDB1 + " 1"}, false},
		{"flushed keys", Selection{}, []string{"SET big HUGE", "snapshot", "flush", "SET k 1"}, false},
		{"expired", Selection{}, []string{"SET a HUGE PX 9", "snapshot", "SET b HUGE PX 9", "wait", "SET k 1"}, false},
		{"a key that was made persistent",
			Selection{}, []string{"SET a HUGE PX 9", "PERSIST a", "wait", "SET k 1"}, true},
		{"an expiry in a later record", Selection{}, []string{"SET a HUGE", "PEXPIRE a 9", "wait", "SET k 1"}, false},
		{"an expiry in the same record", Selection{}, []string{"HSET a f HUGE; PEXPIRE a 9", "wait", "SET k 1"}, false},
		{"renewed", Selection{ExpiredBy: 1 << 62}, []string{"SET a HUGE", "snapshot", "EXPIRE a 5", "EXPIRE a 9"}, false},
		{"a canceled expiry", Selection{}, []string{"SET a HUGE; PEXPIRE a 9; PERSIST a", "wait", "SET k 1"}, true},
		{"an expired source", Selection{}, []string{"SET a HUGE", "COPY a b", "PEXPIRE a 9", "wait", "SET k 1"}, true},
		{"keys that expire before they are used", Selection{ExpiredBy: 1 << 62}, []string{"SET a HUGE EX 99"}, false},
	} {
		j := newJournal(t)
		for _, line := range c.log {
			switch line {
			case "snapshot":
				j.takeSnapshot()
			case "flush":
				j.applyToAll(command.AppendFlush(nil, database.All))
			case "wait":
				j.Now += 10
			default:
				j.do(strings.Split(line, ";")...)
			}
		}
		if err := j.replay(c.only, nil); err != nil {
			t.Errorf("%s: replay failed: %v", c.name, err)
		}
		if err := j.replay(c.only, func() int64 { return 0 }); errors.Is(err, ErrMemory) != c.needsBig {
			t.Errorf("%s: replay without free memory = %v, want ErrMemory: %v", c.name, err, c.needsBig)
		}
	}
}
