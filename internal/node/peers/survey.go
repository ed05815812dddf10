package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
)

// This file tells a member that is down from one that is running but cannot be queried. The remedies
// are opposites. When the peer certificates have expired, for example, only the existing connections
// keep the cluster working, and an operator who restarts the nodes causes an outage.

const (
	callAllTimeout  = 2 * time.Second
	contactInterval = 20 * time.Millisecond // how often heardAgain checks
)

// An Answer is the result of querying a member that is known to be running.
type Answer struct {
	Reply []byte
	Err   error // why there is no reply
	// InContact is set if the member exchanges heartbeats with the cluster, under the boot ID that
	// the meta group has recorded.
	InContact bool
	// Starting is set if the member cannot reply because it is still loading its data.
	Starting bool
}

// Survey is like CallAll, but has a result for every other member that is known to be running, even
// if the call fails. Members that may be down are omitted.
func (n *Network) Survey(ctx context.Context, kind uint8) map[ring.NodeID]Answer {
	answers := map[ring.NodeID]Answer{}
	var mu sync.Mutex
	broken, _ := n.gossip.BrokenLinks()
	mayRun := func(m *meta.Member) bool {
		return n.states.Alive(m.ID, m.Boot) || n.Answers(m.ID) || slices.Contains(broken, m.ID)
	}
	n.forEach(ctx, callAllTimeout, mayRun, func(ctx context.Context, m *meta.Member) {
		if a, runs := n.query(ctx, m, kind, slices.Contains(broken, m.ID)); runs {
			mu.Lock()
			answers[m.ID] = a
			mu.Unlock()
		}
	})
	return answers
}

// query calls one member, and reports whether it is known to be running. linkBroken means that other
// nodes can reach the member although this node cannot.
func (n *Network) query(ctx context.Context, m *meta.Member, kind uint8, linkBroken bool) (a Answer, runs bool) {
	alive := n.states.Alive(m.ID, m.Boot)
	if linkBroken && !alive {
		return Answer{Err: errors.New("the link to it is broken, but other nodes reach it"), InContact: true}, true
	}
	// A member that stopped just before the call still counts as alive, so only a later message
	// proves anything. The margin excludes messages that were already on their way.
	const marginMs = 200
	began := n.states.NowMs()
	a.Reply, a.Err = n.CallNode(ctx, m.ID, kind, nil)
	a.InContact = alive
	runs = a.Err == nil || linkBroken || transport.ProvesRunning(a.Err) ||
		(alive && n.heardAgain(ctx, m.ID, began+marginMs))
	if remote, ok := errors.AsType[*transport.RemoteError](a.Err); ok {
		a.Err = errors.New("it replies: " + remote.Text)
		a.Starting = !alive // a new process rejects calls until it has loaded its data
	} else if errors.Is(a.Err, context.DeadlineExceeded) {
		a.Err = fmt.Errorf("it sends heartbeats, but did not reply within %v", callAllTimeout)
	}
	return a, runs
}

// heardAgain waits until a message from a node arrives after sinceMs, and reports whether that happened
// before ctx was done or the connection to the node was lost.
func (n *Network) heardAgain(ctx context.Context, node ring.NodeID, sinceMs int64) bool {
	for n.states.LastHeard(node) <= sinceMs {
		if n.CannotConnect(node) || !timeutil.Sleep(ctx, contactInterval) {
			return false
		}
	}
	return true
}
