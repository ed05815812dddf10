package stats

// TransactionCounts holds counters for single-partition and cross-partition writes, either for one
// node or summed over a cluster. The coordinator commits cross-partition writes in groups, which
// are called transaction batches.
type TransactionCounts struct {
	Within   uint64 `json:"writes_within" metric:"cluster_writes_total partitions=one" help:"Number of writes that this node led or coordinated, by whether they involved one partition or several."`
	Across   uint64 `json:"writes_across" metric:"cluster_writes_total partitions=several"`
	Attempts uint64 `json:"attempts" metric:"transaction_attempts_total" help:"Number of attempts to commit a write in a cross-partition transaction batch. If a batch is aborted, its writes are retried and counted again."`
	// Committed, Aborted and Unknown count transaction batches by outcome. Recovered counts the
	// batches that earlier coordinators left pending, once for each partition involved.
	Committed uint64 `json:"committed" metric:"transaction_batches_total outcome=committed" help:"Number of cross-partition transaction batches coordinated by this node, by outcome."`
	Aborted   uint64 `json:"aborted" metric:"transaction_batches_total outcome=aborted"`
	Unknown   uint64 `json:"unknown" metric:"transaction_batches_total outcome=unknown"`
	Recovered uint64 `json:"recovered" metric:"transaction_recoveries_total" help:"Number of transaction batches that an earlier coordinator left pending and that this node resolved, counted once per partition."`
	// Locks is the number of times that a transaction batch finished in a replica and released its
	// locks. LockedMicros is the total time for which those batches were pending.
	Locks        uint64 `json:"locks" metric:"transaction_locks_total" help:"Number of times that a transaction batch locked and then unlocked keys in a replica on this node."`
	LockedMicros uint64 `json:"locked_us"`
}

// fields returns pointers to all counters in c.
func (c *TransactionCounts) fields() []*uint64 {
	return []*uint64{
		&c.Within, &c.Across, &c.Attempts, &c.Committed, &c.Aborted, &c.Unknown, &c.Recovered,
		&c.Locks, &c.LockedMicros,
	}
}

// Add adds another node's counts to c.
func (c *TransactionCounts) Add(other TransactionCounts) {
	others := other.fields()
	for i, field := range c.fields() {
		*field += *others[i]
	}
}

// Since returns the amount by which each counter has grown since the earlier sample. A counter that
// has decreased is reported as zero.
func (c TransactionCounts) Since(earlier TransactionCounts) TransactionCounts {
	before := earlier.fields()
	for i, field := range c.fields() {
		*field -= min(*field, *before[i])
	}
	return c
}
