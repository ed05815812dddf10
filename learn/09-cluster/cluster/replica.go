package cluster

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
)

// replica is one node's copy of one partition.
type replica struct {
	table  *table.Table
	member Member
}

// openReplica starts a replica with an empty table. Raft fills it from the log, through apply.
func openReplica(config raftgroup.MemberConfig, open OpenMember) (*replica, error) {
	r := &replica{table: table.New()}
	config.Apply = r.apply
	member, err := open(config)
	if err != nil {
		return nil, err
	}
	r.member = member
	return r, nil
}

// apply executes an entry of the group's log, and returns a protocol.Reply. Raft calls it on every replica,
// in the same order, once a majority has the entry on disk (the entry is committed). Nothing else may change
// the table.
func (r *replica) apply(entry []byte) any {
	request, err := protocol.DecodeRequest(entry)
	if err != nil {
		return protocol.Failure(protocol.Invalid, err) // All replicas skip the same entry, so they stay equal.
	}
	return r.table.Do(request)
}

// Do executes a request that has passed Check.
func (r *replica) Do(request protocol.Request) protocol.Reply {
	if request.Op == protocol.Get {
		// Our table may be old, even if we believe that we lead: the others may have elected a new leader.
		// Read first has a majority confirm the leader, and waits until we have applied all that it has committed.
		var reply protocol.Reply
		if err := r.member.Read(func() { reply = r.table.Do(request) }); err != nil {
			return protocol.Failure(protocol.Refused, err)
		}
		return reply
	}

	// This is step 5 again: log first, table afterwards. But now "durable" means "on a majority of the disks".
	result, err := r.member.Propose(request.Encode())
	if errors.Is(err, raftgroup.ErrUnknown) {
		// We have lost the leadership with the entry in our log. The next leader may commit it, or overwrite it.
		return protocol.Failure(protocol.Unknown, err)
	}
	if err != nil {
		return protocol.Failure(protocol.Refused, err) // Usually we are not the leader. The router goes on.
	}
	return result.(protocol.Reply)
}
