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

// openReplica starts a replica with an empty table. Raft rebuilds the table by calling apply for
// each entry in the log.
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

// apply executes an entry from the group's log, and returns a protocol.Reply. Raft calls it once
// the entry is committed, meaning that a majority has it on disk. Every replica applies the same
// entries in the same order. Nothing else may modify the table.
func (r *replica) apply(entry []byte) any {
	request, err := protocol.DecodeRequest(entry)
	if err != nil {
		return protocol.Failure(protocol.Invalid, err) // Every replica skips it, so they stay identical.
	}
	return r.table.Do(request)
}

// Do executes a request that has passed Check.
func (r *replica) Do(request protocol.Request) protocol.Reply {
	if request.Op == protocol.Get {
		// Our table may be stale even if we believe that we are the leader, because the others may
		// have elected a new one. Read first confirms the leader with a majority, and then waits
		// until we have applied everything that the leader has committed.
		var reply protocol.Reply
		if err := r.member.Read(func() { reply = r.table.Do(request) }); err != nil {
			return protocol.Failure(protocol.Refused, err)
		}
		return reply
	}

	// As in step 5, a write goes to the log before the table. The difference is that "durable" now
	// means "on a majority of the disks".
	result, err := r.member.Propose(request.Encode())
	if errors.Is(err, raftgroup.ErrUnknown) {
		// We lost leadership while the entry was in our log. The next leader may either commit it
		// or overwrite it.
		return protocol.Failure(protocol.Unknown, err)
	}
	if err != nil {
		// This usually means that we are not the leader. The router will try another node.
		return protocol.Failure(protocol.Refused, err)
	}
	return result.(protocol.Reply)
}
