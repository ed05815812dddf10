package nodeclient_test

import (
	"strings"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file checks that operations which visit every partition also find one that has just been
// split off, even though the client has not been sent the new topology (the list of nodes and
// partitions).
//
// clusterBubble(t, nodes, partitions, f) runs f against a fake cluster fc, in which partition p is
// initially led by node p. fc.split(p, n) moves the upper half of partition p's hash slots to a new
// partition that node n leads. fc.setHooks installs a function that sees each request first, and
// that can append its own reply to fs.Out and return true to skip the request.
//
// A scan cursor holds the partition number above its low cursorBits bits, so 3 << cursorBits is the
// start of partition 3.

// splitWithoutPush splits partition 0 without pushing the new topology to the client.
func splitWithoutPush(fc *fakeCluster) {
	fc.mu.Lock()
	fc.pushing = false
	fc.mu.Unlock()
	fc.split(0, 0)
}

// Each case runs one operation after three partitions have become four, and returns the number of
// partitions that the operation covered.
func TestSplit_ScansWatchesAndBackupsDiscoverASplit(t *testing.T) {
	replyTo := func(fc *fakeCluster, op wire.Op, body func(*wire.Request) []byte) {
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			if r.Op == op {
				fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, body(r))
			}
			return r.Op == op
		}, nil)
	}
	emptyBody := func(*wire.Request) []byte { return nil }
	for name, partitions := range map[string]func(*testing.T, *fakeCluster, *Client) int{
		"scan": func(t *testing.T, fc *fakeCluster, c *Client) (pages int) {
			// Each node believes that its partition is the last one.
			replyTo(fc, wire.OpScan, func(*wire.Request) []byte {
				pages++
				page := wire.BeginScanPage(nil)
				// The page is empty, and its next cursor is 0, which marks the end of the scan.
				wire.FinishScanPage(page, 0, 0, 0)
				return page
			})
			for _, err := range c.Scan(t.Context()) {
				must(t, err)
			}
			return pages
		},
		"scan whose replies count the partitions": func(t *testing.T, fc *fakeCluster, c *Client) (pages int) {
			fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
				if r.Op == wire.OpScan {
					pages++
					reply := wire.Response{ID: r.ID, Flags: wire.ReplyPartitions, Partitions: 4, Body: wire.BeginScanPage(nil)}
					fs.Out = reply.Append(fs.Out)
				}
				return r.Op == wire.OpScan
			}, nil)
			for _, err := range c.Scan(t.Context()) {
				must(t, err)
			}
			return pages
		},
		"watch": func(t *testing.T, fc *fakeCluster, c *Client) int {
			replyTo(fc, wire.OpWatch, emptyBody)
			w, err := c.WatchPrefix(t.Context(), "p")
			must(t, err)
			return len(strings.Split(w.Position(), ",")) // one position for each partition
		},
		"backup": func(t *testing.T, fc *fakeCluster, c *Client) int {
			replyTo(fc, wire.OpBackup, emptyBody)
			must(t, inner(c).Forward(t.Context(), 0,
				&wire.Request{Op: wire.OpBackup, Body: new(wire.BackupBody).Append(nil)}, new(wire.Response)))
			topology, err := c.Topology(t.Context())
			must(t, err)
			return len(topology.Partitions)
		},
	} {
		clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
			splitWithoutPush(fc)
			if n := partitions(t, fc, c); n != 4 {
				t.Errorf("%s covered %d partitions, want 4", name, n)
			}
		})
	}
}

func TestSplit_CountIncludesAPartitionThatWasJustSplitOff(t *testing.T) {
	// Start with three nodes and one partition, which node 0 leads.
	clusterBubble(t, 3, 1, func(t *testing.T, fc *fakeCluster, c *Client) {
		for _, key := range fc.keysIn(0, 20) {
			_, err := c.Put(t.Context(), key, nil)
			must(t, err)
		}
		fc.mu.Lock()
		fc.pushing = false
		fc.mu.Unlock()
		fc.split(0, 1) // this node was not a leader before
		if n, err := c.Count(t.Context()); n != 20 || err != nil {
			t.Errorf("Count() = %d, %v, want 20", n, err)
		}
	})
}

// The earlier pages of a scan may have been served by another proxy, and only that proxy may know
// about the split. This proxy must look for the new partition before it ends the scan.
func TestSplit_ProxyContinuesAScanInAnUnknownPartition(t *testing.T) {
	// Each case gives the partition to scan, and the expected number of keys and next cursor.
	// Partition 2, the last one that the proxy knows, must continue at partition 3. Partition 3
	// holds the moved key and ends the scan with cursor 0. Partition 4 does not exist.
	for _, want := range []struct {
		partition, keys int
		next            uint64
	}{{2, 0, 3 << nodeclient.CursorBits}, {3, 1, 0}, {4, 0, 0}} {
		clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
			fc.mu.Lock()
			before := fc.topology().Append(nil)
			fc.mu.Unlock()
			splitWithoutPush(fc)
			// Only node 0 knows about partition 3.
			fc.setHooks(func(node int, fs *fakeSession, r *wire.Request) bool {
				switch {
				case r.Op == wire.OpTopology && node != 0:
					fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, before)
				case r.Op == wire.OpScan:
					page := wire.BeginScanPage(nil)
					keys := 0
					if node == 0 {
						page = wire.AppendSized(page, []byte("moved"))
						keys = 1
					}
					wire.FinishScanPage(page, 0, 0, keys)
					fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, page)
				default:
					return false
				}
				return true
			}, nil)
			req := wire.Request{Op: wire.OpScan, OpFlags: wire.ScanKeysOnly, Body: wire.AppendScan(nil, uint64(want.partition)<<nodeclient.CursorBits, 10, "")}
			var reply wire.Response
			var page wire.ScanPage
			must(t, inner(c).Forward(t.Context(), want.partition, &req, &reply))
			must(t, page.Decode(req.OpFlags, reply.Body))
			if page.Len() != want.keys || page.NextCursor != want.next {
				t.Errorf("scan of partition %d returned %d keys and cursor %#x, want %d keys and cursor %#x",
					want.partition, page.Len(), page.NextCursor, want.keys, want.next)
			}
		})
	}
}

func TestSplit_TopologyFetchedAfterLoadingIsUsedForRouting(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, _ *Client) {
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Loading, 0, "loading")
			return true
		}, nil)
		// Open the client while every node is loading, so that it starts without a topology.
		c := fc.open(t)
		defer c.Close()
		fc.setHooks(nil, nil)
		if _, err := c.Topology(t.Context()); err != nil || inner(c).NodesNotDown() != 3 {
			t.Errorf("after Topology(), the client knows %d nodes (error: %v), want 3", inner(c).NodesNotDown(), err)
		}
	})
}
