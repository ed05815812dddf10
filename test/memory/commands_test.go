//go:build (integration || long) && !memory

package memory

import (
	"flag"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

var onlyCalls = flag.String("calls", "", "send only the calls that match this `pattern`, such as 'LPOP.*script'")

func TestMain(m *testing.M) {
	suite.ReduceGCFrequency()
	m.Run()
}

// The connections use up about 40% of the limit, so the crowd asks for 1.5 times what is left.
const (
	crowdSize   = 12
	valueBytes  = 160 << 10
	bufferLimit = 2 << 20
)

func useSmallLimits(c *config.Server) {
	c.BufferLimit = bufferLimit
	c.OutputLimit = bufferLimit
	c.MaxValueBytes = 512 << 10
	c.ACLPasswordHash = config.HashSHA256
	c.AuthFailuresPerMinute = 0
}

func smallNode(c *vegadb.Config) {
	useSmallLimits(&c.Settings)
	c.Partitions = 2 // so that one of three nodes leads none
	c.RedisClusterAddr = "127.0.0.1:0"
}

// A route is the server that the clients connect to, and the servers behind it.
type route struct {
	addr        string
	clusterAddr string // the Redis Cluster port of a node that serves the fixtures, or ""
	others      []string
}

func toNode(t *testing.T) route {
	node := vegadbtest.Start(t, smallNode)
	return route{addr: node.Addr(), clusterAddr: node.RedisClusterAddr()}
}

func toFollower(t *testing.T) (r route) {
	for _, node := range vegadbtest.StartCluster(t, 3, smallNode).Nodes() {
		if r.addr == "" && node.Facts().Cluster.Raft.Leaders == 0 {
			r.addr = node.Addr()
		} else {
			r.others = append(r.others, node.Addr())
		}
	}
	if r.addr == "" {
		t.Fatal("every node leads a group, want one that only follows")
	}
	return r
}

func toRouter(t *testing.T) route {
	nodes := vegadbtest.StartCluster(t, 3, smallNode).Addrs()
	router := inprocess.StartRouter(t, nodes, func(r *config.Router) { useSmallLimits(&r.Front) })
	return route{addr: router.Addr(), others: nodes}
}

// For every request with a large reply, a crowd must be served completely and within buffer-limit,
// and each write must run once. The test ends with crowds that mix the requests at random.
func TestCrowd_IsServedWithinTheLimitForEveryCommand(t *testing.T) {
	selected := regexp.MustCompile(*onlyCalls)
	for name, start := range map[string]func(*testing.T) route{
		"node": toNode, "follower": toFollower, "router": toRouter,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			r := start(t)
			c := &crowd{t: t, stall: 50 * time.Millisecond}
			c.start(valueBytes, slices.Sorted(maps.Keys(fixtures)), r.addr, r.others...)
			for _, s := range scenes(c.big) {
				var calls []call
				for _, request := range s.requests {
					calls = append(calls, callsOf(request)...)
				}
				addr := r.addr
				if s.clusterPort {
					addr = r.clusterAddr
				}
				calls = slices.DeleteFunc(calls, func(call call) bool {
					isLeftToLongRuns := s.costly && !suite.Long && (name != "node" || call.way != alone)
					cannotRun := addr == "" || (s.noScripts && call.way == inScript)
					return isLeftToLongRuns || cannotRun || !selected.MatchString(call.String())
				})
				if len(calls) == 0 {
					continue
				}
				c.size = crowdSize
				if s.costly && !suite.Long {
					c.size = 2
				}
				leave := c.enter(s, addr)
				for _, call := range calls {
					c.check(call)
				}
				leave()
			}
			if selected.MatchString("mixed") {
				checkMixedCrowds(c)
			}
		})
	}
}

func checkMixedCrowds(c *crowd) {
	c.size = crowdSize
	defer c.enter(scene{}, c.addr)()
	rng := rand.New(rand.NewPCG(suite.Seed(c.t), 0))
	for range suite.Size(3, 100) {
		calls := make([]call, c.size)
		for i := range calls {
			ways := callsOf(dataRequests[rng.IntN(len(dataRequests))])
			calls[i] = ways[rng.IntN(len(ways))]
		}
		c.check(calls...)
	}
}
