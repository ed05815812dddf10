//go:build simulated

package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file supports scenarios (scripted runs) with two bank accounts, which demonstrate
// cross-partition transactions. Such a cluster has three partitions. The leader of partition 0
// coordinates two-phase commit, and partitions 1 and 2 each store one account.
//
// Partitions are numbered from 0 and nodes from 1. s.until(ms) returns the time that remains until
// ms milliseconds into the scenario, so negative arguments refer to the setup.

// spreadLeaders makes node n+1 the leader of partition n, so that the coordinator and the two
// accounts are on different nodes. It gives up 300 ms before the scenario starts.
func (s *scenarioRun) spreadLeaders() error {
	for s.Partitions() > 1 && s.until(-300) > 0 && s.w.operator.set("leaders", "spread") != nil {
		time.Sleep(100 * time.Millisecond)
	}
	for p := 1; p < s.Partitions(); p++ {
		var err error
		for !s.leads(p+1, p) {
			if s.until(-300) <= 0 {
				return fmt.Errorf("node %d did not become the leader of partition %d (%v)", p+1, p, err)
			}
			time.Sleep(100 * time.Millisecond)
			err = s.w.operator.request(wire.AdminRequest{
				Op: wire.AdminTransfer, Node: s.w.machines[p].id, Partition: &p,
			})
		}
	}
	return nil
}

// leads reports whether a node leads a partition. Partition n is Raft group n+1.
func (s *scenarioRun) leads(node, partition int) bool {
	replicas := s.w.observer.nodes[node-1].replicas
	return partition+1 < len(replicas) && replicas[partition+1].Leads
}

// openAccounts writes the initial values of the accounts. It uses a transaction, so that the
// coordinator has already fenced the partitions (announced itself to them, shutting out earlier
// coordinators) when the scenario starts.
func (s *scenarioRun) openAccounts(ctx context.Context) error {
	var args []any
	for _, account := range s.Accounts {
		args = append(args, account.Key, account.Value)
	}
	if args == nil {
		return nil
	}
	_, err := s.clients[0].client.Do(ctx, "MSET", args...)
	return err
}

// beforeFinish is called when a coordinator is about to send FINISH, the message that commits or
// aborts a transaction. It starts those faults in s.armed, the list of faults waiting for a
// trigger, that wait for this moment.
func (s *scenarioRun) beforeFinish() {
	due := slices.DeleteFunc(slices.Clone(s.armed), func(f ScheduledFault) bool { return !f.Finish })
	s.armed = slices.DeleteFunc(s.armed, func(f ScheduledFault) bool { return f.Finish })
	for _, f := range due {
		s.begin(f)
	}
}

const transferScript = `
redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])`

// useAccounts executes a "transfer" or "balances" step.
func (p *scenarioClient) useAccounts(ctx context.Context) lincheck.Reply {
	first := p.s.Accounts[0].Key
	second := p.s.Accounts[1].Key
	if p.step.Do == "transfer" {
		_, err := p.client.Do(ctx, "EVAL", transferScript, 2, first, second, p.step.Value)
		return replyOf("done", err)
	}
	reply, err := p.client.Do(ctx, "MGET", first, second)
	values, _ := reply.([]any)
	if len(values) != 2 {
		return replyOf("", err)
	}
	return replyOf(fmt.Sprint(values[0], " + ", values[1]), nil)
}
