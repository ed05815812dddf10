//go:build linux && memory

package memory

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// moveDueJobs moves all delayed jobs from a sorted set to the list of ready jobs. It is modeled on
// the script that Laravel's queue runs before each pop.
const moveDueJobs = `local due = redis.call('ZRANGE', KEYS[1], 0, -1)
redis.call('ZREMRANGEBYRANK', KEYS[1], 0, #due - 1)
for first = 1, #due, 100 do redis.call('RPUSH', KEYS[2], unpack(due, first, first + 99)) end
return due`

// checkBacklogMove checks that one script can move a backlog of 20,000 jobs of 1,500 bytes each (30
// MB) in a 512 MiB container. With 60,000 jobs (90 MB), the script must fail with a limit error and
// write nothing.
//
// It runs on a single node and on three nodes, each a real process in a cgroup that enforces the
// 512 MiB. c.Want(want, command...) sends a command and checks its reply.
func checkBacklogMove(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			servers := clustertest.Start(t, clustertest.Options{
				Nodes: nodes, Standalone: nodes == 1, ServerDefaults: true, Prefix: inCgroups(t, 512*mib),
			})
			c := resptest.Dial(t, servers.Node(1).Addr)
			c.Timeout = *stepTimeout
			// move adds the given number of delayed jobs, runs the script, and checks that its raw
			// reply contains want.
			move := func(jobs int, want string) {
				for first := 0; first < jobs; first += 500 {
					var members []string
					for i := range 500 {
						members = append(members, "1", fmt.Sprintf("%01500d", first+i))
					}
					c.Want(500, "ZADD later", members)
				}
				c.Want(resptest.Contains(want), "EVAL", moveDueJobs, 2, "later", "ready")
			}
			// "*20000" is the RESP header of an array that contains all 20,000 jobs.
			move(20_000, "*20000")
			move(60_000, "do the work in smaller steps")
			// The rejected script must have changed neither key.
			c.Want(20_000, "LLEN ready")
			c.Want(60_000, "ZCARD later")
		})
	}
}
