package wire

import "encoding/json"

// TransactionStatus describes the transactions across partitions in a ClusterStatus.
type TransactionStatus struct {
	// LeadersTogether is set while the coordinator's node is the preferred leader of all its partitions.
	LeadersTogether bool                    `json:"leaders_together"`
	Recent          TransactionCounts       `json:"recent"`              // about the last minute
	Pending         []PendingStatus         `json:"pending,omitempty"`   // the oldest first
	CrossPartition  []CrossPartitionRequest `json:"crossings,omitempty"` // of that time, the most frequent first
}

// TransactionCounts counts the work of a node or of a cluster.
type TransactionCounts struct {
	Within   uint64 `json:"writes_within" metric:"cluster_writes_total partitions=one" help:"Writes that this node has led or coordinated, by their partitions."`
	Across   uint64 `json:"writes_across" metric:"cluster_writes_total partitions=several"`
	Attempts uint64 `json:"attempts" metric:"transaction_attempts_total" help:"Writes in these batches; a write in an aborted batch is tried again."`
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

// PendingStatus is a batch that has locked keys and waits for its outcome.
type PendingStatus struct {
	ID           string `json:"id"` // the coordinator's epoch and a counter: "7.1042"
	AgeMs        int64  `json:"age_ms"`
	Participants []int  `json:"participants"` // partitions
	Locked       []int  `json:"locked"`       // those whose leaders have it pending
}

// CrossPartitionRequest is a kind of request that writes across partitions.
type CrossPartitionRequest struct {
	Request string   `json:"request"`          // "MSET", "script 3f2a9c01", "function transfer"
	Writes  uint64   `json:"writes"`           // estimated from samples
	Keys    []string `json:"keys,omitempty"`   // patterns: "user:*"
	Tagged  []string `json:"tagged,omitempty"` // the patterns with a hash tag that would keep the keys together
}

// WithoutKeys returns a copy for a user who may not see all keys. It returns nil for nil.
func (s *TransactionStatus) WithoutKeys() *TransactionStatus {
	if s == nil {
		return nil
	}
	out := *s
	out.CrossPartition = nil
	for _, c := range s.CrossPartition {
		out.CrossPartition = append(out.CrossPartition, CrossPartitionRequest{Request: c.Request, Writes: c.Writes})
	}
	return &out
}

// AdminReplyWithoutKeys removes the names of keys from the reply to the body of an ADMIN request.
func AdminReplyWithoutKeys(body, reply []byte) ([]byte, error) {
	var r AdminRequest
	if err := r.Decode(body); err != nil || r.Op != AdminStatus {
		return reply, err
	}
	var s ClusterStatus
	if err := json.Unmarshal(reply, &s); err != nil {
		return nil, err
	}
	s.Transactions = s.Transactions.WithoutKeys()
	return json.Marshal(&s)
}
