package embedded

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/verify/bubble"
	"github.com/prakashpandey/vegadb/internal/verify/inprocess"
	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

// Each node leads for a while, so the pipelines at its client port change between local and remote.
func TestClientPort_PipelinesKeepTheirOrderDuringTransfersAndASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})

		const script, depth = "return redis.call('INCR', KEYS[1])", 40
		var stop atomic.Bool
		var rounds atomic.Int64
		var all sync.WaitGroup
		defer all.Wait()
		defer stop.Store(true)
		// run sends pipelines on a connection of its own. The replies must ascend; those of writes by one.
		run := func(addr string, writes bool, command func(i int) []any) {
			c := patientClient(t, addr)
			if err := c.ScriptLoad(t.Context(), script).Err(); err != nil {
				t.Fatal(err)
			}
			all.Go(func() {
				for last := 0; !stop.Load(); rounds.Add(1) {
					pipe := c.Pipeline()
					var replies []*redis.Cmd
					for i := range depth {
						replies = append(replies, pipe.Do(t.Context(), command(i)...))
					}
					_, _ = pipe.Exec(t.Context()) // each reply has its error
					for _, reply := range replies {
						got, err := reply.Int()
						if err != nil && err != redis.Nil || got < last || writes && got != last+1 {
							t.Errorf("%v after %d", reply, last)
							return
						}
						last = got
					}
				}
			})
		}
		for n, node := range cluster.Nodes() {
			plain, scripted := fmt.Sprint("plain", n), fmt.Sprint("scripted", n)
			run(node.Addr(), true, func(int) []any { return []any{"INCR", plain} })
			run(node.Addr(), false, func(int) []any { return []any{"GET", plain} })
			run(node.Addr(), true, func(i int) []any {
				if i%8 == 7 {
					return []any{"INCR", scripted}
				}
				return []any{"EVALSHA", redis.NewScript(script).Hash(), 1, scripted}
			})
		}

		work := func() {
			from := rounds.Load()
			suite.EventuallySucceeds(t, func() error {
				if rounds.Load() < from+30 && !t.Failed() {
					return fmt.Errorf("%d pipelines were answered", rounds.Load()-from)
				}
				return nil
			})
		}
		members := cluster.Nodes()[0].Facts().Cluster.Members
		for i := range 8 {
			work()
			request := fmt.Appendf(nil, `{"op":"transfer","node":%q,"partition":%d}`, members[i%len(members)].ID, i%2)
			if _, err := admin.Admin(t.Context(), request); err != nil {
				t.Logf("transfer %d: %v", i, err) // the cluster moves leaders, too
			}
		}
		suite.EventuallySucceeds(t, func() error {
			_, err := admin.Admin(t.Context(), []byte(`{"op":"split","partition":0}`))
			return err
		})
		awaitPartitions(t, admin, 3)
		work()
	})
}
