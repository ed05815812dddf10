//go:build integration || long

package embedded

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// startWithClocks starts three nodes that have one partition. setClock moves the wall clock of the
// node with the given index to an offset from the true time.
func startWithClocks(t *testing.T) (cluster *vegadb.DevCluster, setClock func(int, time.Duration)) {
	offsets := map[string]*atomic.Int64{"node1": {}, "node2": {}, "node3": {}}
	began := time.Now()
	cluster = vegadbtest.StartCluster(t, 3, func(cfg *vegadb.Config) {
		cfg.Partitions = 1
		cfg.Machine = &node.Machine{Network: bubble.Network(t), Adjust: func(o *node.Options) {
			offset := offsets[filepath.Base(o.Dir)]
			o.Clock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
			o.Elapsed = func() time.Duration { return time.Since(began) }
		}}
	})
	return cluster, func(i int, offset time.Duration) { offsets[fmt.Sprint("node", i+1)].Store(int64(offset)) }
}

// The node with the wrong clock is the only one that can lead, because the other survivor has missed
// a write. Keys must nevertheless expire on time, and scripts must see the true time.
func TestClock_AWrongClockDoesNotAffectExpiryEvenIfItsNodeLeads(t *testing.T) {
	t.Parallel()
	for _, offset := range []time.Duration{30 * time.Second, 5 * time.Second, -time.Hour} {
		bubble.Run(t, offset.String(), func(t *testing.T) {
			cluster, setClock := startWithClocks(t)
			wrong := findFollower(t, cluster)
			leader := findLeader(t, cluster)
			behind := 3 - wrong - leader
			c := resptest.Dial(t, cluster.Addrs()[wrong])
			setClock(wrong, offset)
			time.Sleep(time.Second)

			if err := cluster.Stop(t.Context(), behind); err != nil {
				t.Fatal(err)
			}
			c.Want("+OK", "SET lock first PX 4500")
			expires := time.Now().Add(4500 * time.Millisecond)
			if err := cluster.Crash(leader); err != nil {
				t.Fatal(err)
			}
			if _, err := cluster.Restart(behind); err != nil {
				t.Fatal(err)
			}
			c.Want(nil, "EVAL", "return redis.call('SET', KEYS[1], 'second', 'NX')", 1, "lock")
			seconds := c.Int("EVAL", "return tonumber(redis.call('TIME')[1])", 1, "lock")
			if ahead := time.Until(time.Unix(int64(seconds), 0)); ahead.Abs() > 2*time.Second {
				t.Errorf("the time in a script is %v ahead", ahead)
			}
			time.Sleep(time.Until(expires) - 100*time.Millisecond)
			c.Want(nil, "SET lock second NX")
			time.Sleep(200 * time.Millisecond)
			c.Want("+OK", "SET lock second NX")
		})
	}
}

func TestClock_ALeaderWithAWrongClockHandsOver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, setClock := startWithClocks(t)
		leader := findLeader(t, cluster)
		setClock(leader, 2*time.Second)
		time.Sleep(time.Second)
		if findLeader(t, cluster) == leader {
			t.Error("the node still leads a second after its clock has jumped")
		}
	})
}

// A write that arrives before the leader has compared its clock must not use the new time. Without a
// verdict, the leader has to follow its clock eventually, because the jump may be a correction.
func TestClock_ALeaderFollowsAJumpOnlyIfNoMajorityDisagrees(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, setClock := startWithClocks(t)
		time.Sleep(time.Second)
		leader := findLeader(t, cluster)
		c := resptest.Dial(t, cluster.Addrs()[leader])
		c.Want("+OK", "SET lock first EX 25")
		setClock(leader, 30*time.Second)
		c.Want(nil, "SET lock second NX")
		time.Sleep(5 * time.Second)
		c.Want(nil, "SET lock second NX")

		if err := cluster.Stop(t.Context(), leader); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			setClock(i, time.Duration(i+1)*time.Minute)
		}
		time.Sleep(5 * time.Second)
		resptest.Dial(t, cluster.Addrs()[(leader+1)%3]).Want("+OK", "SET lock second NX")
	})
}

// findLeader returns the index of the node that leads the cluster's only partition.
func findLeader(t *testing.T, cluster *vegadb.DevCluster) int {
	for i, addr := range cluster.RedisClusterAddrs() {
		if !strings.HasPrefix(resptest.Dial(t, addr).Do("DEL k"), "-") {
			return i
		}
	}
	t.Fatal("no node accepts a write")
	return 0
}
