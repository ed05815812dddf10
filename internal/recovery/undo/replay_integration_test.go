//go:build integration || long

package undo

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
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

// The test generates random histories with multi-key commands, expiry, flushes, swaps and a split.
// Replaying only a selection of keys must give those keys the same values as executing the whole
// history did.
func TestReplay_SelectedKeysMatchTheFullState(t *testing.T) {
	names := []string{"a", "ab", "b", "c"} // b and c hash to the lower half of the slots, a to the upper half
	// In a template, A, B and C stand for random keys, and N for a random digit.
	templates := []string{
		"SET A N", "SET A N PX 40", "DEL A", "APPEND A N", "INCR A", "PEXPIRE A 40", "PERSIST A", "RENAME A B",
		"RENAMENX A B", "COPY A B", "COPY A B REPLACE", "VEGA MOVE A B", "RPUSH A N", "LPOP A", "LMOVE A B LEFT LEFT",
		"SADD A N", "SMOVE A B N", "SUNIONSTORE A B C", "SDIFFSTORE A A B", "ZADD A N N", "ZUNIONSTORE A 2 B C",
		"BITOP XOR A B C", "MSETNX A N B N", "MSETEX 2 A N B N XX KEEPTTL", "HSET A N N", "SORT A BY nosort STORE B",
	}
	seed := suite.Seed(t)
	for round := range suite.Size[uint64](50, 400) {
		random := rand.New(rand.NewPCG(seed, round))
		j := newJournal(t)
		templates := templates
		// Use few multi-key commands in every other round, so that more expiry times are final.
		if round%2 == 1 {
			templates = []string{
				"SET A N", "APPEND A N", "HSET A N N", "PEXPIRE A 9", "PEXPIRE A 40", "PEXPIRE A 60 NX", "PERSIST A",
				templates[random.IntN(len(templates))],
			}
		}
		// In half of the rounds, records commit 30 ms after their ops ran, so that keys can expire
		// in between.
		j.lag = random.Int64N(2) * 30
		// The keys are in the first two of these databases.
		numbers := [][]int{{0, 1, 2}, {0, 257, 1}, {0, 1, 4095}}[round%3]
		randomKey := func(partition int) string {
			for {
				key := string(Key{numbers[random.IntN(2)], names[random.IntN(len(names))]}.Stored())
				if j.partitionOf(key) == partition {
					return key
				}
			}
		}
		// Choose the steps at which the snapshot and the split happen. If splitAt is 100 or more,
		// the round has no split.
		snapshotAt := random.IntN(60)
		splitAt := snapshotAt + 1 + random.IntN(100)
		for i := range 100 {
			j.Now += random.Int64N(5)
			switch n := random.IntN(100); {
			case i == snapshotAt:
				j.takeSnapshot()
			case i == splitAt:
				j.split()
			case n < 2:
				j.applyToAll(command.AppendFlush(nil, []int{database.All, numbers[0], numbers[1]}[random.IntN(3)]))
			case n < 6:
				j.applyToAll(command.AppendSwap(nil, numbers[random.IntN(2)], numbers[random.IntN(3)]))
			default:
				partition := random.IntN(int(ring.Slots / j.splitAt))
				j.commit(func() {
					for range 1 + random.IntN(3) {
						words := strings.Fields(templates[random.IntN(len(templates))])
						values := map[string]string{
							"A": randomKey(partition), "B": randomKey(partition), "C": randomKey(partition),
							"N": fmt.Sprint(random.IntN(4)),
						}
						for i, word := range words {
							if value, ok := values[word]; ok {
								words[i] = value
							}
						}
						j.Run(resp.Args(words...))
					}
				}, partition)
			}
		}
		// Select everything, the keys that live for another 35 ms, one database, one prefix, and
		// three single keys, given as {database, name}.
		for _, only := range []Selection{
			{}, {ExpiredBy: j.Now + 35}, {Databases: numbers[1:2]}, {Prefixes: []string{"a"}},
			{Key: &Key{0, "a"}}, {Key: &Key{numbers[1], "b"}}, {Key: &Key{0, "c"}},
		} {
			if err := j.replay(only, nil); err != nil {
				t.Fatalf("round %d, selection %+v: %v", round, only, err)
			}
		}
	}
}
