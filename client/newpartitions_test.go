package client

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// unnoticedSplit splits partition 0 without telling the client.
func unnoticedSplit(fc *fakeCluster) {
	fc.mu.Lock()
	fc.pushing = false
	fc.mu.Unlock()
	fc.split(0, 0)
}

func TestVisitsOfAllPartitionsLearnOfASplit(t *testing.T) {
	answer := func(fc *fakeCluster, op wire.Op, body func(*wire.Request) []byte) {
		fc.on(func(_ int, fs *fakeSession, r *wire.Request) bool {
			if r.Op == op {
				fs.out = wire.AppendReply(fs.out, r.ID, wire.OK, 0, body(r))
			}
			return r.Op == op
		}, nil)
	}
	nothing := func(*wire.Request) []byte { return nil }
	for name, partitions := range map[string]func(*testing.T, *fakeCluster, *Client) int{
		"scan": func(t *testing.T, fc *fakeCluster, c *Client) (pages int) {
			answer(fc, wire.OpScan, func(*wire.Request) []byte { // each node takes its partition for the last
				pages++
				page := wire.BeginScanPage(nil)
				wire.FinishScanPage(page, 0, 0, 0)
				return page
			})
			for _, err := range c.Scan(t.Context()) {
				must(t, err)
			}
			return pages
		},
		"watch": func(t *testing.T, fc *fakeCluster, c *Client) int {
			answer(fc, wire.OpWatch, nothing)
			w, err := c.WatchPrefix(t.Context(), "p")
			must(t, err)
			return len(w.parts)
		},
		"backup": func(t *testing.T, fc *fakeCluster, c *Client) int {
			answer(fc, wire.OpBackup, nothing)
			must(t, c.Forward(t.Context(), 0, &wire.Request{Op: wire.OpBackup, Body: new(wire.BackupBody).Append(nil)}, new(wire.Response)))
			topology, err := c.Topology(t.Context())
			must(t, err)
			return len(topology.Partitions)
		},
	} {
		clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
			unnoticedSplit(fc)
			if n := partitions(t, fc, c); n != 4 {
				t.Errorf("a %s knows %d of 4 partitions", name, n)
			}
		})
	}
}

func TestAClientOfANodeThatWasLoadingUsesTheTopologyThatItAsksFor(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, _ *Client) {
		fc.on(func(_ int, fs *fakeSession, r *wire.Request) bool {
			fs.out = wire.AppendErrorReply(fs.out, r.ID, wire.Loading, 0, "loading")
			return true
		}, nil)
		c := fc.open(t)
		defer c.Close()
		fc.on(nil, nil)
		if _, err := c.Topology(t.Context()); err != nil || len(c.reachable()) != 3 {
			t.Errorf("a message would reach %d of 3 nodes: %v", len(c.reachable()), err)
		}
	})
}
