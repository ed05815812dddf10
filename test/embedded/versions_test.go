//go:build integration || long

package embedded

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// startMixedCluster starts three nodes, of which node1 claims to support only version 1. upgrade
// restarts that node without this limit, and waits until all nodes use the newest version.
func startMixedCluster(t *testing.T) (cluster *vegadb.DevCluster, upgrade func()) {
	var upgraded atomic.Bool
	cluster = vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) {
		c.Machine = &node.Machine{Network: bubble.Network(t), Adjust: func(o *node.Options) {
			if filepath.Base(o.Dir) == "node1" && !upgraded.Load() {
				o.Cluster.NewestVersion = clusterversion.V1
			}
		}}
	})
	return cluster, func() {
		upgraded.Store(true)
		restartNode(t, cluster, 0)
		for _, addr := range cluster.Addrs() {
			c := resptest.Dial(t, addr)
			suite.Eventually(t, "the new option is accepted", func() bool {
				return resptest.Match(c.Do("JSON.MERGE probe $ 1 FORMAT JSON"), "+OK")
			})
		}
	}
}

func restartNode(t *testing.T, cluster *vegadb.DevCluster, i int) {
	t.Helper()
	if err := cluster.Stop(t.Context(), i); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Restart(i); err != nil {
		t.Fatal(err)
	}
	if err := cluster.WaitSettled(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// expectEach sends commands, each followed by a part of its reply.
func expectEach(c *resptest.Client, commandsAndReplies ...string) {
	c.T.Helper()
	for pair := range slices.Chunk(commandsAndReplies, 2) {
		c.Want(resptest.Contains(pair[1]), pair[0])
	}
}

func TestUpgrade_NewCommandsAreRefusedEverywhereUntilTheLastNodeIsUpgraded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, upgrade := startMixedCluster(t)
		const advice = " needs cluster version 2: upgrade node node1"
		const newCommand, newOption = "RESTORE-ASKING" + advice, "the option FORMAT of JSON.MERGE" + advice
		// node1 only pretends to be old, so it names the wrong nodes. It may lead the key of a request.
		const anyAdvice = " needs cluster version 2: upgrade node"
		for _, addr := range cluster.Addrs()[1:] {
			expectEach(resptest.Dial(t, addr),
				"RESTORE-ASKING k 0 payload", "-ERR "+newCommand,
				"JSON.MERGE k $ 1 FORMAT JSON", "-ERR "+newOption,
				"JSON.MERGE k $ 1 nonsense", "wrong number of arguments",
				"JSON.MERGE format $ 1", "+OK",
				`EVAL "redis.call('RESTORE-ASKING', 'k', 0, '')" 0`, "RESTORE-ASKING"+anyAdvice,
				`EVAL "return redis.pcall('JSON.MERGE', KEYS[1], '$', 1, 'format', 'json')" 1 k`,
				"JSON.MERGE"+anyAdvice,
				"MULTI", "+OK",
				"SET k 1", "+QUEUED",
				"JSON.MERGE k $ 1 FORMAT JSON", newOption,
				"EXEC", "-EXECABORT",
				"EXISTS k", ":0",
			)
		}
		for _, addr := range cluster.RedisClusterAddrs()[1:] {
			expectEach(resptest.Dial(t, addr), "RESTORE-ASKING k 0 payload", "-ERR "+newCommand)
		}
		db, err := client.Open(t.Context(), client.Options{Addresses: cluster.Addrs(), Dial: bubble.Dialer(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		reply, err := db.DoRaw(t.Context(), bytes.Fields([]byte("JSON.MERGE k $ 1 FORMAT JSON")), false, 2)
		if got := fmt.Sprint(string(reply), err); !strings.Contains(got, "JSON.MERGE"+anyAdvice) {
			t.Errorf("the native protocol has the reply %q, want a refusal of the option", got)
		}

		upgrade()
		c := resptest.Dial(t, cluster.Addrs()[1])
		expectEach(c, "SET source text", "+OK")
		c.Want("+OK", "RESTORE-ASKING k 0", c.Words("DUMP source"))
		c.Want("text", "GET k")
	})
}

// The keys a and b are in different partitions, so the second script needs two-phase commit.
func TestUpgrade_FixAppliesOnlyToLaterEntriesOnAllReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, upgrade := startMixedCluster(t)
		const largest, overflowed = "9223372036854775807", "9223372036854775808"
		const increment = "return redis.pcall('JSON.NUMINCRBY', KEYS[1], '.', 1)"
		writes := []string{
			"JSON.NUMINCRBY %s . 1",
			`EVAL "` + increment + `" 1 %s`,
			`EVAL "redis.call('MSET', 'a', 1, 'b', 1) ` + increment + `" 1 %s`,
		}
		overflow := func(prefix, want string) {
			c := resptest.Dial(t, cluster.Addrs()[1])
			for i, write := range writes {
				key := prefix + strconv.Itoa(i)
				expectEach(c, "JSON.SET "+key+" $ "+largest, "+OK", fmt.Sprintf(write, key), want)
			}
		}
		overflow("old", overflowed)
		upgrade()
		overflow("new", "numeric overflow")

		for i := range cluster.Nodes() {
			restartNode(t, cluster, i) // it replays entries of both versions
			c := resptest.Dial(t, cluster.Addrs()[i])
			expectEach(c, "VEGA CONSISTENCY LOCAL", "+OK")
			for n := range writes {
				expectEach(c, fmt.Sprint("JSON.GET old", n), overflowed, fmt.Sprint("JSON.GET new", n), largest)
			}
		}
	})
}
