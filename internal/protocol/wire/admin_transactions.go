package wire

import (
	"encoding/json"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// TransactionStatus describes the transactions across partitions in a ClusterStatus.
type TransactionStatus struct {
	// LeadersTogether is set while the coordinator's node is the preferred leader of all its partitions.
	LeadersTogether bool                    `json:"leaders_together"`
	Recent          stats.TransactionCounts `json:"recent"`              // about the last minute
	Pending         []PendingStatus         `json:"pending,omitempty"`   // the oldest first
	CrossPartition  []CrossPartitionRequest `json:"crossings,omitempty"` // of that time, the most frequent first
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
