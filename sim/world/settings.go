//go:build simulated

package world

import (
	"fmt"
	"log/slog"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/node"
)

// These sizes are in bytes.
const (
	usualLimit  = 8 << 10
	higherLimit = 24 << 10  // value limit of every other node with featureLimits
	largeValue  = 2 << 20   // value limit with featureLarge
	retainedLog = 512 << 10 // amount of log retained for lagging replicas
)

// config returns the configuration for the process l on this simulated machine. It connects the
// node to the machine's simulated disk, network and clocks, and applies the features (optional
// parts of a run) that the seed selected. It uses small sizes, so that even a short run writes
// snapshots, truncates the log and sends snapshots to followers.
func (m *machine) config(l *processRun) vegadb.Config {
	cfg := &m.w.cfg
	c := vegadb.DefaultConfig()
	c.Addr = m.at(clientPort)
	c.PeerAddr = m.at(peerPort)
	c.AdminAddr = ""
	c.RedisClusterAddr = m.at(clusterPort)
	c.AllowNoAuth = true
	c.DataDir = dataDir
	c.Join = m.w.seeds()
	c.Partitions = cfg.Partitions
	if m.withoutJoin {
		c.Join = ""
	}
	if l.standalone {
		c.PeerAddr = "none"
		c.Join = ""
	}
	c.LogSegmentBytes = 32 << 10
	c.LogQueueBytes = 256 << 10
	c.SnapshotLogBytes = 32 << 10
	c.MaxValueBytes = m.valueLimit()
	if cfg.uses(featureDatabases) || m.w.receivesDatabases {
		c.Databases = databaseCount
	}
	for _, policy := range []string{featureEverySec, featureNever} {
		if cfg.uses(policy) {
			c.Fsync = policy
		}
	}
	c.MemoryLimit = m.memoryLimit
	if cfg.uses(featureCache) {
		c.MemoryLimit = cacheLimit
		c.Eviction = "volatile-lru"
	}
	if cfg.uses(featureEvents) {
		c.KeyspaceEvents = eventsSetting
	}
	if cfg.sendsBursts() {
		c.BufferLimit = burstBuffers
	}
	if cfg.uses(featureSmallBuffers) {
		c.BufferLimit = smallBuffers
		if cfg.Features != featureSmallBuffers {
			c.BufferLimit += otherWorkloadsBuffers
		}
	}
	// About two nodes in three compress values, so that replicas store the same data in different
	// forms.
	c.Compression = cfg.uses(featureCompression) && cfg.random(fmt.Sprint("compression ", m.number)).IntN(3) > 0
	if cfg.uses(featureZones) {
		c.Zone = m.zone()
		c.Capacity = 1 + m.number%2
	}
	if cfg.Scale { // each node hosts many groups, and meta group entries are large
		c.Zone = m.zone()
		c.LogSegmentBytes = 1 << 20
		c.LogQueueBytes = 1 << 20
		c.SnapshotLogBytes = 2 << 20
	}
	if l := m.w.workloads.archives; l != nil {
		c.ObjectStore = l.openStore(m)
	}
	c.Logger = m.w.log.With(slog.Int("node", m.number))
	c.OnFatal = func(err error) { m.fatal(l, err) }
	c.Machine = &node.Machine{
		FS:      m.disk.mount(),
		Network: l.network,
		Clock:   m.clock.now,
		Elapsed: m.clock.elapsed,
		Adjust:  m.adjust,
	}
	c.ACLPasswordHash = "sha256"
	c.AuthFailuresPerMinute = 0
	if cfg.uses(featureLogins) {
		c.UsersFile = usersFile
		c.Machine.SettingsFS = m.w.settingsFiles()
	}
	return c
}

func (m *machine) zone() string { return fmt.Sprint("zone-", m.number%3) }

// adjust sets the internal options that are not exposed as server settings. It lowers their
// thresholds so that a small cluster with little data exercises code that production reaches only
// under load.
func (m *machine) adjust(o *node.Options) {
	if !m.w.restoring { // a restore sends large values in chunks sized for the default record limit
		o.MaxRecordBytes = m.valueLimit() + 6<<10
	}
	o.HistoryFileBytes = 8 << 10
	if m.w.cfg.uses(featureRetention) {
		o.History = shortRetention
		o.HistoryDiskPercent = 1
	}
	o.Cluster.CPUTime = nil // the real CPU time would differ between runs
	o.Cluster.GroupCommitFrom = 3
	o.Cluster.PaceFrom = 2
	o.Cluster.BeforeDrop = m.w.delayDrop
	o.Cluster.OnVerdict = m.checkVerdict
	if m.w.cfg.uses(featureAutoSplits) {
		o.Cluster.SplitPeriod = splitPeriod
		o.Cluster.RequestCost = requestCost
	}
	o.Cluster.KeepBytes = 8 << 10
	o.Cluster.CatchUpBytes = 16 << 10
	o.Cluster.RetainBytes = retainedLog
	if m.w.cfg.uses(featureRelay) {
		// Use the protocol for large clusters, which normally starts at 13 members.
		o.Cluster.LargeFrom = 3
	}
	if m.w.cfg.Scale {
		o.MaxRecordBytes = 256 << 10
		o.Cluster.KeepBytes = 0
		o.Cluster.CatchUpBytes = 0
	}
}

// valueLimit returns the size of the largest value that the node accepts from clients. With
// featureLimits, it differs between nodes, to test that a follower accepts whatever its leader has
// accepted.
func (m *machine) valueLimit() int64 {
	switch {
	case m.w.cfg.uses(featureLarge):
		return largeValue
	case m.w.cfg.uses(featureLimits) && m.number%2 == 1:
		return higherLimit
	}
	return usualLimit
}
