package stats

// TransactionCounts counts the work of a node or of a cluster.
type TransactionCounts struct {
	Within   uint64 `json:"writes_within" metric:"cluster_writes_total partitions=one" help:"Writes that this node has led or coordinated, by their partitions."`
	Across   uint64 `json:"writes_across" metric:"cluster_writes_total partitions=several"`
	Attempts uint64 `json:"attempts" metric:"transaction_attempts_total" help:"Writes in batches across partitions; a write in an aborted batch is tried again."`
	// Batches by outcome. Recovered counts the batches of earlier coordinators, once for each partition.
	Committed uint64 `json:"committed" metric:"transaction_batches_total outcome=committed" help:"Batches of writes across partitions that this node has coordinated."`
	Aborted   uint64 `json:"aborted" metric:"transaction_batches_total outcome=aborted"`
	Unknown   uint64 `json:"unknown" metric:"transaction_batches_total outcome=unknown"`
	Recovered uint64 `json:"recovered" metric:"transaction_recoveries_total" help:"Pending batches of earlier coordinators that this node has ended, once for each partition."`
	// Locks counts the batches that have ended in a replica, and LockedMicros is how long they were pending.
	Locks        uint64 `json:"locks" metric:"transaction_locks_total" help:"Times that a batch has locked and unlocked keys in a replica here."`
	LockedMicros uint64 `json:"locked_us"`
}

func (c *TransactionCounts) fields() []*uint64 {
	return []*uint64{
		&c.Within, &c.Across, &c.Attempts, &c.Committed, &c.Aborted, &c.Unknown, &c.Recovered,
		&c.Locks, &c.LockedMicros,
	}
}

// Add adds the counts of another node.
func (c *TransactionCounts) Add(other TransactionCounts) {
	others := other.fields()
	for i, field := range c.fields() {
		*field += *others[i]
	}
}

// Since returns what was counted after an earlier moment.
func (c TransactionCounts) Since(earlier TransactionCounts) TransactionCounts {
	before := earlier.fields()
	for i, field := range c.fields() {
		*field -= min(*field, *before[i])
	}
	return c
}
