package nodeclient_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A portTable stands between a client and a fakeCluster. It forwards each published address, such as
// host:0, to a node, and makes the advertised addresses unreachable unless they are open.
type portTable struct {
	mu             sync.Mutex
	nodeAt         func(port int) int // guarded by mu
	advertisedOpen bool
}

func (p *portTable) forward(nodeAt func(port int) int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nodeAt = nodeAt
}

// options makes a client use the given number of published addresses as its seeds.
func (p *portTable) options(seeds int) func(*Options) {
	return func(o *Options) {
		o.Addresses = nil
		for port := range seeds {
			o.Addresses = append(o.Addresses, fmt.Sprint("host:", port))
		}
		dial := o.Dial
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			if port, ok := strings.CutPrefix(address, "host:"); ok {
				return dial(ctx, network, fakeAddress(p.nodeAt(int(port[0]-'0'))))
			}
			if !p.advertisedOpen {
				return nil, errors.New("no such host")
			}
			return dial(ctx, network, address)
		}
	}
}

func sameNumber(port int) int { return port }

// checkDirect checks that a write to each of three partitions goes straight to its leader.
func checkDirect(t *testing.T, fc *fakeCluster, c *Client) {
	t.Helper()
	before := fc.rejections()
	for p := range 3 {
		_, err := c.Put(t.Context(), fc.keyIn(p), nil)
		must(t, err)
	}
	if n := fc.rejections() - before; n != 0 {
		t.Fatalf("%d writes went to the wrong node, want none", n)
	}
}

// The ports change hands, nodes restart and leaders move, in random order.
func TestAddresses_PublishedPortsFollowTheNodeIDs(t *testing.T) {
	for _, connections := range []int{1, 3} {
		ports := &portTable{nodeAt: sameNumber}
		clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
			random := rand.New(rand.NewPCG(1, uint64(connections)))
			for range 60 {
				checkDirect(t, fc, c)
				switch node := random.IntN(3); random.IntN(3) {
				case 0:
					order := random.Perm(3)
					ports.forward(func(port int) int { return order[port] })
					for _, s := range fc.nodes {
						s.DropConnections()
					}
				case 1:
					fc.kill(node)
					time.Sleep(time.Minute)
					fc.revive(node)
				case 2:
					fc.lead(node, random.IntN(3))
				}
				time.Sleep(5 * time.Second)
			}
		}, ports.options(3), func(o *Options) { o.Connections = connections })
	}
}

// The ports change hands, and only the idle connections for long polls still lead to the old nodes.
func TestAddresses_AnIdleConnectionDoesNotKeepOutTheNewNode(t *testing.T) {
	ports := &portTable{nodeAt: sameNumber}
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		checkDirect(t, fc, c)
		var ordinary []*fakeSession
		for p, s := range fc.nodes {
			ordinary = append(ordinary, s.Conns()...)
			body := wire.WatchBody{Partition: uint32(p), WaitMs: 1, Key: []byte(fc.keyIn(p))}
			_ = inner(c).Forward(t.Context(), p, &wire.Request{Op: wire.OpWatch, Body: body.Append(nil)}, new(wire.Response))
		}
		ports.forward(func(port int) int { return (port + 1) % 3 })
		for _, nc := range ordinary {
			nc.Close()
		}
		time.Sleep(5 * time.Second)
		checkDirect(t, fc, c)
	}, ports.options(3))
}

func TestAddresses_RedirectsUseThePublishedPorts(t *testing.T) {
	ports := &portTable{nodeAt: sameNumber}
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.pushing = false
		fc.lead(2, 0)
		start := time.Now()
		_, err := c.Put(t.Context(), fc.keyIn(0), nil)
		if err != nil || time.Since(start) > 0 {
			t.Errorf("Put() = %v after %v, want immediate success", err, time.Since(start))
		}
	}, ports.options(3))
}

func TestAddresses_ErrorsNameTheAdvertisedAddress(t *testing.T) {
	ports := &portTable{nodeAt: sameNumber}
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		_, err := c.Put(t.Context(), fc.keyIn(0), nil)
		must(t, err)
		_, err = c.Put(t.Context(), fc.keyIn(1), nil)
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), fakeAddress(1)) {
			t.Errorf("Put() = %v, want ErrUnavailable for the address %s", err, fakeAddress(1))
		}
	}, ports.options(1))
}

// A load balancer sends each connection to another node, so the advertised addresses must take over.
func TestAddresses_LoadBalancerDoesNotMixUpNodes(t *testing.T) {
	for _, connections := range []int{1, 4} {
		next := 0
		ports := &portTable{advertisedOpen: true, nodeAt: func(int) int { next++; return next % 3 }}
		clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
			for round := range 6 {
				time.Sleep(5 * time.Second)
				for range 8 {
					checkDirect(t, fc, c)
				}
				fc.nodes[round%3].DropConnections()
			}
		}, ports.options(1), func(o *Options) { o.Connections = connections })
	}
}

func TestAddresses_AdvertisedAddressReplacesAFailedSeed(t *testing.T) {
	ports := &portTable{advertisedOpen: true, nodeAt: sameNumber}
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ports.forward(func(int) int { return -1 })
		fc.nodes[0].DropConnections()
		synctest.Wait()
		checkDirect(t, fc, c)
	}, ports.options(1))
}
