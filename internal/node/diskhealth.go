package node

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file has the health checks that warn about a node's disk before writes fail. Placement uses
// the same measurement of the free space.

const (
	// A volume is low on space below a tenth of its size, unless plentyOfSpace remains on top of twice
	// the node's data. That exempts a large disk that is filled with other files, as on a laptop.
	// Inodes are low below a tenth of their number, unless plentyOfInodes remain.
	lowSpaceDivisor = 10
	plentyOfSpace   = 2 << 30
	plentyOfInodes  = 10_000

	// A disk is slow if writes have waited for slowSync on average in every sample during slowPeriod.
	// The finding ends with the first fast sample, or once nothing has been written for idlePeriod.
	slowSync   = 100 * time.Millisecond
	slowPeriod = 5 * time.Second
	idlePeriod = time.Minute
)

// WatchDisk adds the disk's probes to monitor, and measures the free space and looks for missing
// files until ctx is canceled. The probes cannot do that themselves, because it may block. The node
// must be ready.
func (n *Node) WatchDisk(ctx context.Context, monitor *health.Monitor) {
	if n.log == nil {
		return
	}
	w := &diskWatcher{n: n, before: n.log.Stats()}
	monitor.Add(w.probeSpace)
	monitor.Add(w.probeFiles)
	// Under a weaker policy, writes do not wait for a sync.
	if n.opts.Durability == wal.Always {
		monitor.Add(w.probeSpeed)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.schedule.Next(health.Interval):
		}
		n.measureVolume()
		w.missing.Store(n.snapshots.CheckFiles())
	}
}

// measureVolume updates n.volume. It may block.
func (n *Node) measureVolume() {
	measure := vfs.DiskSpace
	if n.opts.DiskSpace != nil {
		measure = n.opts.DiskSpace
	}
	// Some file systems report no size.
	if space, err := measure(n.opts.Dir); err == nil && space.Size > 0 {
		n.volume.Store(&space)
	}
}

// freeDisk returns the disk space that is free or that the change log would give up, in bytes. It
// returns 0 only if that is unknown.
func (n *Node) freeDisk() int64 {
	v := n.volume.Load()
	if v == nil {
		return 0
	}
	return max(1, int64(min(v.Free, math.MaxInt64/4))+n.changeLog.Recorder().DiskBytes())
}

// diskForReplicas is like freeDisk, but includes the space that the replicas' snapshots occupy now.
func (n *Node) diskForReplicas() int64 {
	if free := n.freeDisk(); free > 0 {
		return free + n.files.DiskBytes()
	}
	return 0
}

// diskWatcher holds the state of the disk's probes.
type diskWatcher struct {
	n *Node

	missing atomic.Value // the path of a missing file, or ""

	// These fields are used only by probeSpeed.
	before              stats.Log     // as of the last sample that saw a write
	wait                time.Duration // the mean wait in that sample
	firstSlow, lastSlow time.Time     // the current run of slow samples, or zero
}

func (w *diskWatcher) probeFiles(s *health.Sample) {
	if path, _ := w.missing.Load().(string); path != "" {
		s.Raise(health.FilesMissing, "has lost files of its data directory, such as %s", path)
	}
}

func (w *diskWatcher) probeSpace(s *health.Sample) {
	v := w.n.volume.Load()
	if v == nil {
		return
	}
	data := uint64(w.n.set.Limiter.Usage.Data())
	// However small the volume is, it needs space for the next log segment and one partition's snapshot.
	needed := uint64(w.n.opts.LogSegmentBytes) + data/uint64(max(len(w.n.set.Present()), 1))
	const mib = 1 << 20
	switch {
	case v.Free < max(needed, min(v.Size/lowSpaceDivisor, plentyOfSpace+2*data)):
		s.Raise(health.DiskSpaceLow, "has little disk space: %d MiB of %d MiB are free on the volume of %s",
			v.Free/mib, v.Size/mib, w.n.opts.Dir).Measured(float64(v.Free), "bytes")
	case v.FreeInodes < min(v.Inodes/lowSpaceDivisor, plentyOfInodes):
		s.Raise(health.DiskSpaceLow, "has few inodes left: %d of %d are free on the volume of %s",
			v.FreeInodes, v.Inodes, w.n.opts.Dir).Measured(float64(v.FreeInodes), "inodes")
	}
}

// probeSpeed finds a slow disk without comparing it with the peers' disks, which may all be slow.
func (w *diskWatcher) probeSpeed(s *health.Sample) {
	if log := w.n.log.Stats(); log.Fsyncs > w.before.Fsyncs {
		waited := time.Duration((log.Fsync.SumSeconds - w.before.Fsync.SumSeconds) * float64(time.Second))
		waited -= transferTime(log.WrittenBytes - w.before.WrittenBytes)
		w.wait = waited / time.Duration(log.Fsyncs-w.before.Fsyncs)
		w.before = log
		if w.wait < slowSync || s.Now.Sub(w.lastSlow) > idlePeriod {
			w.firstSlow = time.Time{}
		}
		if w.wait >= slowSync && w.firstSlow.IsZero() {
			w.firstSlow = s.Now
		}
		w.lastSlow = s.Now
	}
	isSlow := !w.firstSlow.IsZero() && w.lastSlow.Sub(w.firstSlow) >= slowPeriod
	if !isSlow || s.Now.Sub(w.lastSlow) > idlePeriod {
		return
	}
	// A disk that is slower than the peers' disks has its own finding.
	if k := w.n.status.Cluster; k != nil && k.Own.Verdict().Cause == fitness.Disk {
		return
	}
	s.Raise(health.DisksSlow, "has a slow disk: each sync takes %v", w.wait.Round(time.Millisecond)).
		Measured(w.wait.Seconds(), "seconds")
}
