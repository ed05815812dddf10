package node

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Sending snapshots to other nodes. If a replica needs entries that are no longer in the leader's memory,
// it gets a snapshot file on a separate connection. The leader uses an existing snapshot or writes a
// temporary one. The receiver puts the file in place like one of its own snapshots, and then loads it into
// the table.
//
// Snapshots have a lower priority than requests. So writing, checking and loading them pause regularly, and
// only necessary data gets an fsync.

// A snapshot starts with this header: group u32, to u64, from u64, term u64.
const snapHeaderBytes = 28

// snapshotSender sends snapshots to replicas on other nodes.
type snapshotSender struct {
	*cluster
	files    *snapshotFiles
	slots    chan struct{} // limits the number of snapshots that are being sent
	progress sync.Map      // group → *sent
	limiter  rateLimiter

	sent, failed, sentBytes atomic.Uint64
}

// maxSending is the maximum number of snapshots that a node sends at the same time.
const maxSending = 2

// sendAgainAfter is the pause before a failed transfer is repeated.
const sendAgainAfter = time.Second

// start sends a snapshot in the background. On the worker.
func (t *snapshotSender) start(s raftgroup.SendSnapshot) {
	t.wg.Go(func() {
		err := t.send(t.ctx, s)
		if err == nil {
			t.sent.Add(1)
		} else {
			t.failed.Add(1)
		}
		if err != nil && t.ctx.Err() == nil {
			t.logger.Warn("a snapshot was not sent; it is tried again", "group", s.Group, "to", s.Node, "err", err)
			select { // wait, because Raft would request it again at once, and the cause of the failure may last longer
			case <-time.After(sendAgainAfter):
			case <-t.ctx.Done():
			}
		}
		t.loop.Do(func() { t.loop.Host().SnapshotSent(s.Group, s.To, err == nil) })
	})
}

func (t *snapshotSender) send(ctx context.Context, s raftgroup.SendSnapshot) error {
	select {
	case t.slots <- struct{}{}:
		defer func() { <-t.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	f, size, index, err := t.files.openCovering(ctx, s.Group, s.First)
	if err != nil {
		return err
	}
	defer f.Close()
	header := le.AppendUint32(nil, s.Group)
	header = le.AppendUint64(header, s.To)
	header = le.AppendUint64(header, s.From)
	header = le.AppendUint64(header, s.Term)
	t.logger.Debug("sending a snapshot", "group", s.Group, "index", index, "to", s.Node, "bytes", size)
	at := &sendProgress{began: time.Now(), to: s.Node, total: size}
	t.progress.Store(s.Group, at)
	defer at.ended.Store(true)
	return t.network.SendSnapshot(ctx, s.Node, header, size, f, t.paced(at))
}

// sendProgress is the progress of a snapshot that is being sent.
type sendProgress struct {
	began time.Time
	to    ring.NodeID
	total int64
	bytes atomic.Int64
	ended atomic.Bool
}

// paced returns the pace function for SendSnapshot. It limits the speed to the cluster's setting move-rate,
// and records the progress.
func (t *snapshotSender) paced(s *sendProgress) func(bytes int) {
	return func(bytes int) {
		s.bytes.Add(int64(bytes))
		t.sentBytes.Add(uint64(bytes))
		rate, _ := strconv.ParseInt(metagroup.Setting(t.meta.View(), metagroup.SettingMoveRate), 10, 64)
		if rate <= 0 {
			return
		}
		select {
		case <-time.After(t.limiter.reserve(bytes, rate)):
		case <-t.ctx.Done():
		}
	}
}

// reports returns the snapshots that this node is sending.
func (t *snapshotSender) reports() (list []sendReport) {
	t.progress.Range(func(group, v any) bool {
		s := v.(*sendProgress)
		if group.(uint32) > 0 && !s.ended.Load() {
			list = append(list, sendReport{
				Partition: int(group.(uint32)) - 1,
				To:        s.to,
				Sent:      s.bytes.Load(),
				Total:     s.total,
				TookMs:    time.Since(s.began).Milliseconds(),
			})
		}
		return true
	})
	return list
}

// addStats adds the snapshots that were sent and that are being sent.
func (t *snapshotSender) addStats(s *stats.Transfers) {
	s.Sent = t.sent.Load()
	s.SendFailed = t.failed.Load()
	s.SentBytes = t.sentBytes.Load()
	t.progress.Range(func(_, v any) bool {
		if at := v.(*sendProgress); !at.ended.Load() {
			s.Sending++
			s.SendingSent += at.bytes.Load()
			s.SendingPending += max(0, at.total-at.bytes.Load())
		}
		return true
	})
}

// progressOf returns how many bytes of a group's snapshot were sent to a node, and its size; 0 if none is sent.
func (t *snapshotSender) progressOf(group uint32, to ring.NodeID) (done, total int64) {
	if v, ok := t.progress.Load(group); ok && v.(*sendProgress).to == to {
		return v.(*sendProgress).bytes.Load(), v.(*sendProgress).total
	}
	return 0, 0
}

// rateLimiter limits the total speed of all snapshots that are being sent.
type rateLimiter struct {
	mu   sync.Mutex
	next time.Time // guarded by mu; time at which the next bytes may be sent
}

// reserve returns how long to wait after sending bytes at a speed of rate bytes per second.
func (p *rateLimiter) reserve(bytes int, rate int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	p.next = p.next.Add(time.Duration(float64(bytes) / float64(rate) * float64(time.Second)))
	return p.next.Sub(now)
}
