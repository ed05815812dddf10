package remote

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// This file lets a script or transaction query and reset the idle times of keys in other
// partitions. A key's idle time is the time since its last access, as reported by OBJECT IDLETIME.
// It is tracked by the partition's leader, so every access is sent there.
//
// The sender is a View, through which one attempt to run the script reaches the cluster, and the
// receiver is the leader's Service. A request holds a flag that asks for a read barrier, followed
// by (key, touch) pairs. The reply holds the idle seconds of each key, in the same order.

// KeyAccess is a query for the idle time of one key. If Touch is set, the access also resets the
// idle time. Seconds receives the result. See partition.IdleTimes.Access.
type KeyAccess struct {
	Partition *partition.Partition
	Key       string
	Touch     bool
	Seconds   int64
}

// AccessKeys performs each access on the leader of its key, which tracks the key's idle time, and
// stores the result in Seconds.
func (v *View) AccessKeys(accesses []KeyAccess) error {
	requests := map[int]exchange.Writer{}
	results := map[int][]*int64{}
	for i, a := range accesses {
		number := a.Partition.Number
		out := requests[number]
		if out == nil {
			// In the attempt's first request to a partition, ask the node to confirm with a read
			// barrier that it is still the leader.
			out.Bool(!v.stateOf(number).leaderConfirmed)
		}
		out.String(a.Key)
		out.Bool(a.Touch)
		requests[number] = out
		results[number] = append(results[number], &accesses[i].Seconds)
	}
	return v.callLeaders(exchange.IdleTimes, requests, v.timeout, func(partition int, in *exchange.Reader) {
		v.stateOf(partition).leaderConfirmed = true
		for _, seconds := range results[partition] {
			*seconds = int64(in.Number())
		}
	})
}

// idleTimes handles the IdleTimes request sent by View.AccessKeys.
func (s *Service) idleTimes(
	_ context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	if needsBarrier := in.Bool(); needsBarrier {
		if _, err := s.data.AwaitReadBarrier(p); err != nil {
			return err
		}
	}
	for in.More() {
		key := in.Bytes()
		touch := in.Bool()
		out.Number(uint64(s.data.Set.Idle.Access(p, key, touch)))
	}
	return nil
}
