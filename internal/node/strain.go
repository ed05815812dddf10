package node

import (
	"runtime"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// strainMeter measures how slow the node's disk is and how busy the node is, for peers.Fitness. Only
// that component's goroutine uses it.
type strainMeter struct {
	n *Node

	// These fields hold the counters as of the last measurement that saw a write.
	waited  time.Duration
	writes  uint64
	bytes   uint64
	wroteAt time.Time
	sync    time.Duration // the mean wait in that measurement

	cpu       time.Duration // the process's CPU time at cpuAt
	cpuAt     time.Time
	busyUntil time.Time

	quota             float64 // in cores, as of quotaAt
	quotaAt           time.Time
	busyForQuotaUntil time.Time
}

const (
	// diskBytesPerSecond is the throughput that is expected of any disk. The time that it explains is
	// caused by the load, and does not count against the disk.
	diskBytesPerSecond = 50 << 20
	// A process is busy while it uses busyPercent of its cores, measured over at least cpuPeriod, and
	// for busyAfterward, until the delays that it has caused have left the measurements.
	busyPercent   = 15
	cpuPeriod     = 500 * time.Millisecond
	busyAfterward = 2 * time.Second
	// quotaPeriod is how often the CPU quota is read, because it can change while the process runs.
	quotaPeriod = 10 * time.Second
	// probeAfter is how long the log must have been idle for a probe to be necessary.
	probeAfter = 500 * time.Millisecond
)

// measure implements peers.FitnessConfig.Measure.
func (m *strainMeter) measure(in *fitness.Input) {
	now := time.Now()
	in.Sync = m.measureDisk(now)

	if m.n.opts.Cluster.CPUTime != nil && now.Sub(m.cpuAt) >= cpuPeriod {
		m.measureCPU(now)
	}
	if m.n.files.Writing() {
		m.busyUntil = now.Add(busyAfterward)
	}
	in.Busy = now.Before(m.busyUntil)
	in.BusyForQuota = now.Before(m.busyForQuotaUntil)
	in.Millicores = int64(1000 * m.quota)
}

// measureCPU compares the process's recent CPU usage with its cores and with its quota.
func (m *strainMeter) measureCPU(now time.Time) {
	o := m.n.opts.Cluster
	cores := float64(runtime.GOMAXPROCS(0))
	if now.Sub(m.quotaAt) >= quotaPeriod {
		m.quota = min(cores, o.CPUQuota())
		m.quotaAt = now
	}
	cpu := o.CPUTime()
	used := float64(cpu-m.cpu) / float64(now.Sub(m.cpuAt))
	if used >= cores*busyPercent/100 {
		m.busyUntil = now.Add(busyAfterward)
	}
	if used >= m.quota*busyPercent/100 {
		m.busyForQuotaUntil = now.Add(busyAfterward)
	}
	m.cpu = cpu
	m.cpuAt = now
}

// measureDisk returns how long a write waits for the disk. Under a weak fsync policy, writes wait only
// while the Raft loop is blocked.
func (m *strainMeter) measureDisk(now time.Time) time.Duration {
	log := m.n.log.Stats()
	waited, writes, pending := m.n.loop.DiskWaits()
	if m.n.opts.Durability == wal.Always {
		waited = time.Duration(log.Fsync.SumSeconds * float64(time.Second))
		writes = log.Fsyncs
		pending = m.n.log.BlockedFor()
	}
	explained := transferTime(log.WrittenBytes - m.bytes)
	if writes > m.writes {
		m.sync = max(waited-m.waited-explained, 0) / time.Duration(writes-m.writes)
		m.waited = waited
		m.writes = writes
		m.bytes = log.WrittenBytes
		m.wroteAt = now
	}
	return max(m.sync, pending-explained)
}

// transferTime returns how long any disk may take to write the given number of bytes.
func transferTime(bytes uint64) time.Duration {
	return time.Duration(float64(bytes) / diskBytesPerSecond * float64(time.Second))
}

// probe implements peers.FitnessConfig.ProbeDisk.
func (m *strainMeter) probe() {
	if time.Since(m.wroteAt) >= probeAfter {
		m.n.loop.Do(m.n.loop.ProbeDisk)
	}
}
