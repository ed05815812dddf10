//go:build platforms

package platforms

import (
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Every replica executes each write itself. On arm64, Go fuses multiplications with additions and
// converts floats to integers differently, so this test concentrates on writes that compute with
// floats or hashes. The emulator does not reproduce arm64's weaker memory ordering.
func TestARM64_ReplicasEqualThoseOnAMD64(t *testing.T) {
	installPackages(t, "qemu-user")
	native := build(t, "linux", "amd64", "./cmd/server", "./cmd/client")
	amd64 := filepath.Join(native, "server")
	arm64 := wrapper(t, "qemu-aarch64 "+filepath.Join(build(t, "linux", "arm64", "./cmd/server"), "server"))
	c := clustertest.Start(t, clustertest.Options{Server: amd64, Nodes: 3, Partitions: 2})
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))

	// In the second round, each architecture loads the snapshots and the log that the other wrote.
	for _, servers := range [][]string{{amd64, amd64, arm64}, {amd64, arm64, amd64}} {
		check(t, c.Node(2).Upgrade(t.Context(), servers[1]))
		check(t, c.Node(3).Upgrade(t.Context(), servers[2]))
		check(t, c.WaitSettled(t.Context()))
		conn := resptest.Dial(t, c.Node(1).Addr)
		for i := range 100 {
			for _, write := range computingWrites(rng) {
				if reply := conn.Do(write...); strings.HasPrefix(reply, "-") || resptest.Lost(reply) {
					t.Fatalf("%v returned %s", write, reply)
				}
			}
			if i == 50 {
				for _, n := range c.Nodes() {
					resptest.Dial(t, n.Addr, "SAVE")
				}
			}
		}
		command(t, filepath.Join(native, "client"), "--addr", c.Node(1).Addr, "cluster", "verify", "--within", "5m")
	}
}

// computingWrites returns a series of writes with random arguments. Their keys share a hash tag.
func computingWrites(rng *rand.Rand) [][]any {
	tag := "{" + string(rune('a'+rng.IntN(20))) + "}"
	number := func() float64 { return rng.NormFloat64() * 1000 }
	member := rng.IntN(30)
	lon, lat := rng.Float64()*20, rng.Float64()*80
	return [][]any{
		{"INCRBYFLOAT", tag + "float", number()},
		{"HINCRBYFLOAT", tag + "hash", member, number()},
		{"ZINCRBY", tag + "scores", number(), member},
		{"GEOADD", tag + "places", lon, lat, member},
		{"GEOSEARCHSTORE", tag + "near", tag + "places", "FROMLONLAT", lon, 40, "BYRADIUS", 3000, "km", "STOREDIST"},
		{"ZUNIONSTORE", tag + "sum", 2, tag + "scores", tag + "near", "WEIGHTS", number(), number()},
		{"JSON.SET", tag + "json", "$", "[0.1]", "NX"},
		{"JSON.NUMINCRBY", tag + "json", "$[0]", number()},
		{"BF.ADD", tag + "filter", number()},
		{"PFADD", tag + "distinct", number(), number()},
		{"EVAL", "return redis.call('SET', KEYS[1], math.sin(ARGV[1]) * 3 + 1)", 1, tag + "script", number()},
	}
}
