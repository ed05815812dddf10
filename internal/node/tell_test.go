package node

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/testkit/bubble"
	"github.com/prakashpandey/vegadb/testkit/suite"
)

// asking is a Waiter that looks at the partition when it is told.
type asking struct {
	n    *Node
	p    *partition.Partition
	told chan uint64
}

func (a *asking) Result(int, *command.Result) {}
func (a *asking) Later() bool                 { return true }
func (a *asking) Done()                       { a.told <- a.n.set.Reader.Applied(a.p) }
func (a *asking) Failed(error)                { a.told <- 0 }

// TestNotification_WaitersAreToldWithoutLocks: of a partition that has no peers yet, on a node that has,
// the outcome is known at once.
func TestNotification_WaitersAreToldWithoutLocks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 1, wal.EverySec)
		n := c.nodes[0]
		// Block the loop, which would soon convert the partition to a Raft group.
		blocked := make(chan struct{})
		n.loop.Do(func() {
			close(blocked)
			<-t.Context().Done()
		})
		<-blocked
		n.set.SetClustered()
		for what, submit := range map[string]func(p *partition.Partition, entry []byte, w partition.Waiter) (uint64, error){
			"one": func(p *partition.Partition, entry []byte, w partition.Waiter) (uint64, error) {
				return n.set.Writer.Submit(p, n.Now(), entry, w)
			},
			"several": func(p *partition.Partition, entry []byte, w partition.Waiter) (uint64, error) {
				return n.set.Writer.SubmitAll(n.Now(), []partition.Part{{Partition: p, Entry: entry, Sink: w}})
			},
		} {
			p := n.set.Partition([]byte("k"))
			a := &asking{n, p, make(chan uint64, 1)}
			go func() {
				entry := command.AppendPut(command.Begin(nil), []byte("k"), []byte("v"), command.PutOp{})
				if pos, err := submit(p, entry, a); pos != 0 || err != nil {
					t.Errorf("%s: %d, %v", what, pos, err)
				}
			}()
			select {
			case index := <-a.told:
				if index == 0 {
					t.Errorf("%s: it has failed", what)
				}
			case <-time.After(time.Minute):
				t.Errorf("%s: a waiter that asks for what is applied is stuck", what)
				return
			}
		}
	})
}

// TestNotification_LeaderLearnsThatFramesWereLost: what it has sent to a node that is gone, it must not
// take for received.
func TestNotification_LeaderLearnsThatFramesWereLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.settled(3)
		n := c.leader(0)
		for i, other := range c.nodes {
			if other != n {
				c.nodes[i] = nil
				other.Close()
				break
			}
		}
		suite.Eventually(t, "the leader finds out what the node that is gone has", func() bool {
			probing := 0
			for _, n := range c.nodes { // whoever leads by now
				if n == nil {
					continue
				}
				n.loop.DoAndWait(func() {
					n.loop.Host().Progress(partition.GroupID(0), func(p raftgroup.Progress) {
						if p.Probing {
							probing++
						}
					})
				})
			}
			return probing == 1
		})
	})
}
