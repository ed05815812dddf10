//go:build integration || long

package tools

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	vnode "github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check that a recorded write has the same result wherever it is replayed. See
// standby_follower_test.go for their helpers.

// smallestOutputLimit is the lowest output-limit that a node with the tests' max-value-bytes accepts.
const smallestOutputLimit = 1088 << 10

// strictLimits gives a standby far lower limits on work and replies than its source has.
func strictLimits(c *vegadb.Config) {
	c.WorkLimit = 1000
	c.OutputLimit = smallestOutputLimit
}

// otherWrites returns the write commands that the conformance files lack.
func otherWrites() (writes [][][]byte) {
	for line := range strings.Lines(`RPUSH l1 a b c d e f g h
		BLPOP l0 l1 0.01
		BRPOP l0 l1 0.01
		BLMPOP 0.01 2 l0 l1 RIGHT COUNT 2
		BLMOVE l1 l2 LEFT RIGHT 0.01
		BRPOPLPUSH l1 l3 0.01
		ZADD z1 1 a 2 b 3 c 4 d 5 e 6 f
		BZPOPMIN z0 z1 0.01
		BZPOPMAX z0 z1 0.01
		BZMPOP 0.01 2 z0 z1 MIN COUNT 2`) {
		writes = append(writes, resp.Args(strings.Fields(line)...))
	}
	set := string(rdb.Seal([]byte("\x02\x02\x01a\x01b"), 11))
	return append(writes, resp.Args("RESTORE", "s1", "0", set), resp.Args("RESTORE-ASKING", "s2", "0", set))
}

// randomWrites returns otherWrites and the writes of all conformance files. Each file's writes keep
// their order, so that most of them succeed, but the files are interleaved at random. Some writes are
// repeated later with the keys of other recent writes.
func randomWrites(t *testing.T, rng *rand.Rand) (writes [][][]byte) {
	paths, _ := filepath.Glob("../../internal/types/*/testdata/conformance/*.txt")
	common, _ := filepath.Glob("../../internal/types/testdata/conformance/*.txt")
	files := [][][][]byte{otherWrites()}
	for _, path := range append(paths, common...) {
		all := writesOf(t, path)
		var file [][][]byte
		for i, args := range all {
			file = append(file, args)
			recent := all[max(i-20, 0) : i+1]
			if rng.IntN(3) == 0 {
				file = append(file, withKeysOf(rng, recent[rng.IntN(len(recent))], recent))
			}
		}
		if len(file) > 0 {
			files = append(files, file)
		}
	}
	for len(files) > 0 {
		i := rng.IntN(len(files))
		writes = append(writes, files[i][0])
		files[i] = files[i][1:]
		if len(files[i]) == 0 {
			files = slices.Delete(files, i, i+1)
		}
	}
	return writes
}

// withKeysOf returns a copy of a write whose keys are drawn from other writes.
func withKeysOf(rng *rand.Rand, args [][]byte, others [][][]byte) [][]byte {
	args = slices.Clone(args)
	keys := must(types.Table().Resolve(args)).KeysOf(args)
	for i := range keys.Len() {
		other := others[rng.IntN(len(others))]
		if otherKeys := must(types.Table().Resolve(other)).KeysOf(other); otherKeys.Len() > 0 {
			args[keys.Position(i)] = otherKeys.At(rng.IntN(otherKeys.Len()))
		}
	}
	return args
}

// unsentWrites returns the names of the write commands that clients can send, other than those in
// sent.
func unsentWrites(sent map[*command.Spec]bool) (names []string) {
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		if spec.Kind == command.KindWrite && !sent[spec] && !strings.HasPrefix(spec.FullName(), "vega") {
			names = append(names, spec.FullName())
		}
	}
	return names
}

// A write is recorded differently if it runs alone, in a script on a standalone node, or across the
// partitions of a cluster. The standby's partitions differ from those of its source.
func TestReplay_OfRandomWritesEqualsTheSourceOnAStandbyAndInAnArchive(t *testing.T) {
	t.Parallel()
	for _, nodes := range []struct{ source, standby int }{{1, 3}, {3, 1}} {
		t.Run(fmt.Sprintf("%+v", nodes), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(suite.Seed(t), uint64(nodes.source)))
				w := newArchiveEnv(t)
				_, source := start(t, nodes.source, 2, w.useStore)
				w.db = source
				w.set("archive", archiveURL)
				w.awaitUploads()
				_, target := start(t, nodes.standby, 5, strictLimits)
				f := startFollower(t, &standby.Follower{Source: source, Target: target})
				f.await()

				sent := map[*command.Spec]bool{}
				for _, args := range randomWrites(t, rng) {
					spec := must(types.Table().Resolve(args))
					sent[spec] = true
					// XREADGROUP may block forever, except in a script.
					if spec.Name == "xreadgroup" || rng.IntN(3) == 0 {
						args = append(resp.Args("EVAL", "return redis.pcall(unpack(ARGV))", "0"), args...)
					}
					_, _ = source.DoKey(t.Context(), nil, args, false, 2) // many writes are expected to fail
				}
				if unsent := unsentWrites(sent); len(unsent) > 0 {
					t.Errorf("no conformance case uses the write commands %v", unsent)
				}
				f.awaitEqual()
				if n := f.Status().Transactions; n < 800 {
					t.Errorf("the follower applied only %d transactions, want at least 800", n)
				}

				w.awaitUploads()
				w.start(t.TempDir(), func(c *vegadb.Config) { c.Import = archiveURL + "/" })
				suite.EventuallySucceeds(t, func() error { return diffClusters(t.Context(), source, w.db) })
			})
		})
	}
}

// addMembers adds 20,000 members of 100 bytes to a collection.
func addMembers(t *testing.T, db *client.Client, name, key string) {
	for batch := range 20 {
		add := words(name, key)
		for i := range 1000 {
			add = append(add, fmt.Sprintf("%050d%050d", batch, i))
		}
		run(t, db, add)
	}
}

// The keys are in different partitions, so the source records the whole resulting set.
func TestFollower_ReadsARecordThatExceedsTheSourcesOutputLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 2, func(c *vegadb.Config) { c.OutputLimit = smallestOutputLimit })
		_, target := start(t, 1, 2, strictLimits)
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		f.await()
		addMembers(t, source, "SADD", "a")
		run(t, source, words("SUNIONSTORE", "b", "a"))
		f.awaitEqual()
	})
}

// Each of the last commands exceeds the standby's limits. The source has one partition, so it
// records them as commands.
func TestFollower_IgnoresTheStandbysLimitsOnWorkAndReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 1)
		var followers []*runningFollower
		for _, nodes := range []int{1, 4} {
			_, target := start(t, nodes, 5, strictLimits)
			followers = append(followers, startFollower(t, &standby.Follower{Source: source, Target: target}))
			followers[len(followers)-1].await()
		}
		addMembers(t, source, "SADD", "set")
		addMembers(t, source, "RPUSH", "list")
		run(t, source, words("SADD", "few", "x"), words("SETBIT", "bits", 1<<21, 1),
			words("SDIFFSTORE", "rest", "set", "few"), words("ZUNIONSTORE", "sorted", 2, "set", "few"),
			words("BITOP", "OR", "more bits", "bits", "missing"))
		// A script can receive a longer reply than a native client can.
		for _, pop := range []string{"'LMPOP', 2, 'missing', 'list', 'LEFT', 'COUNT'", "'ZPOPMIN', 'sorted'"} {
			run(t, source, words("EVAL", "redis.call("+pop+", 15000) return 1", 0))
		}
		for _, f := range followers {
			f.awaitEqual()
		}
	})
}

// awaitStandbyProblem waits until the standby's status has a problem that contains text.
func awaitStandbyProblem(t *testing.T, db *client.Client, text string) {
	t.Helper()
	suite.EventuallySucceeds(t, func() error {
		var s wire.ClusterStatus
		reply, err := db.Admin(t.Context(), []byte(`{"op":"status"}`))
		if err == nil {
			err = json.Unmarshal(reply, &s)
		}
		if err == nil && !strings.Contains(s.Standby.Problem, text) {
			err = fmt.Errorf("the standby's problem is %q, want %q", s.Standby.Problem, text)
		}
		return err
	})
}

func TestFollower_SaysThatTheStandbyNeedsMoreAndThenContinues(t *testing.T) {
	t.Parallel()
	const copyTenTimes = "for i = 1, 10 do redis.call('BITOP', 'NOT', i, 'bits') end return 1"
	for _, c := range []struct {
		setting, low, high, problem string
		write                       []any
	}{
		{"buffer-limit", "16MiB", "1GiB", "buffer-limit", words("EVAL", copyTenTimes, 0)},
		{"maxmemory", "4mb", "0", "memory", words("BITOP", "NOT", "result", "bits")},
		{"databases", "16", "300", "database 200", words("COPY", "bits", "copy", "DB", 200)},
	} {
		t.Run(c.setting, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				largeValues := func(c *vegadb.Config) {
					c.MaxValueBytes = 4 << 20
					c.OutputLimit = 8 << 20
				}
				from, source := start(t, 1, 1, largeValues)
				to, target := start(t, 1, 4, largeValues)
				must(dial(t, from.Addrs()[0]).Do("CONFIG", "SET", "databases", "300"))
				operator := dial(t, to.Addrs()[0])
				f := startFollower(t, &standby.Follower{Source: source, Target: target})
				run(t, source, words("SETBIT", "bits", 3<<23, 1))
				f.await()
				must(operator.Do("CONFIG", "SET", c.setting, c.low))
				run(t, source, c.write)
				awaitStandbyProblem(t, target, c.problem)
				must(operator.Do("CONFIG", "SET", c.setting, c.high))
				f.awaitEqual()
			})
		})
	}
}

func TestFollower_WaitsUntilItsStandbyHasTheVersionOfAWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var upgraded atomic.Bool
		_, source := start(t, 1, 1)
		to, target := start(t, 3, 2, func(c *vegadb.Config) {
			c.Machine = &vnode.Machine{Network: bubble.Network(t), Adjust: func(o *vnode.Options) {
				if filepath.Base(o.Dir) == "node1" && !upgraded.Load() {
					o.Cluster.NewestVersion = clusterversion.Oldest
				}
			}}
		})
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		f.await()
		run(t, source, words("HSET", "h", "f", "v"))
		awaitStandbyProblem(t, target, "upgrade all nodes of the standby")
		upgraded.Store(true)
		must(0, to.Stop(t.Context(), 0))
		must(to.Restart(0))
		f.awaitEqual()
	})
}
