package wire

import (
	"encoding/json"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// TransactionStatus is the part of a ClusterStatus that describes cross-partition transactions. One
// node, the coordinator, commits such transactions in batches, using two-phase commit.
type TransactionStatus struct {
	// LeadersTogether is set while the coordinator's node is the preferred leader of every
	// partition that it hosts.
	LeadersTogether bool                    `json:"leaders_together"`
	Recent          stats.TransactionCounts `json:"recent"`            // covers roughly the last minute
	Pending         []PendingStatus         `json:"pending,omitempty"` // oldest first
	// CrossPartition covers the same period as Recent, and lists the most frequent requests first.
	CrossPartition []CrossPartitionRequest `json:"crossings,omitempty"`
}

// PendingStatus describes a transaction batch that holds key locks and is waiting for the decision
// to commit or abort.
type PendingStatus struct {
	ID           string `json:"id"` // coordinator epoch and a counter, such as "7.1042"
	AgeMs        int64  `json:"age_ms"`
	Participants []int  `json:"participants"` // partition numbers
	Locked       []int  `json:"locked"`       // participants whose leaders have the batch pending
}

// CrossPartitionRequest describes a command, script or function that writes to several partitions.
type CrossPartitionRequest struct {
	Request string   `json:"request"`        // such as "MSET", "script 3f2a9c01" or "function transfer"
	Writes  uint64   `json:"writes"`         // estimated from samples
	Keys    []string `json:"keys,omitempty"` // key patterns, such as "user:*"
	// Tagged holds the patterns in Keys, rewritten with a hash tag that would put them in one
	// partition.
	Tagged []string `json:"tagged,omitempty"`
}

// WithoutKeys returns a copy of s without key patterns, for users who are not allowed to see all
// keys. It returns nil if s is nil.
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

// AdminReplyWithoutKeys removes key patterns from an encoded ADMIN reply. body is the body of the
// corresponding request. Only replies to AdminStatus contain keys, so other replies are returned
// unchanged.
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
