package labtest

import (
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/sim/world"
)

// Exchange and Participated are the events of package world with the same names, in a form that
// JSON can decode.
type (
	Exchange struct {
		world.Message
		Request TxnMessage
		Answer  *struct{}
	}
	Participated struct {
		Partition int
		Message   TxnMessage
		Locked    bool
		Values    []string
	}
)

// TxnMessage holds the fields of any message from a coordinator.
type TxnMessage struct {
	ID     txn.ID
	Epoch  uint64
	Commit *bool
}

// Kind returns PREPARE, FINISH or FENCE.
func (m TxnMessage) Kind() string {
	switch {
	case m.Commit != nil:
		return "FINISH"
	case m.ID.IsZero():
		return "FENCE"
	}
	return "PREPARE"
}

// Commits reports whether m is a FINISH that commits its transaction.
func (m TxnMessage) Commits() bool { return m.Commit != nil && *m.Commit }

// IsRecovery reports whether m is a FINISH from a successor of the transaction's coordinator.
func (m TxnMessage) IsRecovery() bool { return m.Commit != nil && m.Epoch > m.ID.Epoch }

var transactionRules = []rule{
	on(`^{node} is the **coordinator**\. It runs the transfer .*`, func(p phrase, e Exchange) bool {
		return e.Answer == nil && e.Request.Kind() == "PREPARE" &&
			Any(p.upTo, Anywhere, func(c world.Call) bool { return c.Step.Do == "transfer" })
	}),
	on(`The (\w+) for {node} is lost\.`, func(p phrase, e Exchange) bool {
		return e.Answer == nil && e.Request.Kind() == p.groups[1] && e.To == p.number(2) && e.Arrived == 0
	}),
	on(`^{node} has PREPARE in its log\. It **locks** (\w+) and votes **yes**, .*`, func(p phrase, e Participated) bool {
		return e.Message.Kind() == "PREPARE" && e.Locked && p.account(e) == p.groups[2]
	}),
	on(`^Both partitions have voted yes, so the transfer is **committed**\. {node} sends **FINISH** to both\.`,
		func(p phrase, e Exchange) bool {
			voted := func(partition int) bool {
				return Any(p.upTo, Anywhere, func(vote Participated) bool {
					return vote.Partition == partition && vote.Message.ID == e.Request.ID && vote.Locked
				})
			}
			return e.Request.Commits() && voted(1) && voted(2)
		}),
	on(`^{node} (applies|drops) its half and releases the lock: **(\w+) = (-?\d+)**\.`, func(p phrase, e Participated) bool {
		return e.Message.Kind() == "FINISH" && e.Message.Commits() == (p.groups[2] == "applies") && !e.Locked &&
			p.account(e) == p.groups[3] && e.Values[e.Partition-1] == p.groups[4]
	}),
	on(`^{node} has won the election in partition 0, so it is the **new coordinator**\..*`,
		func(p phrase, r world.Replica) bool {
			return r.Group == 1 && r.Leads && !p.before.Replica(p.place).Leads
		}),
	on(`^{node} will now reject the old coordinator\. It reports the transfer's status for (\w+): {bold}\.`,
		func(p phrase, e Participated) bool {
			return e.Message.Kind() == "FENCE" && p.account(e) == p.groups[2] && p.progress(e) == p.groups[3]
		}),
	on(`The new coordinator decides to **(commit|abort)**\.`, func(p phrase, e Participated) bool {
		return e.Message.IsRecovery() && e.Message.Commits() == (p.groups[1] == "commit")
	}),
}

// account returns the key of the account in the partition of an event, or "" unless the node
// leads that partition.
func (p phrase) account(e Participated) string {
	if e.Partition == 0 || !p.upTo.replicaOf(e.Partition, p.place).Leads {
		return ""
	}
	return p.Order.Scenario.Accounts[e.Partition-1].Key
}

// progress returns how far the newest transfer has progressed in the partition of an event.
func (p phrase) progress(e Participated) string {
	var newest txn.ID
	consider := func(m TxnMessage) {
		if m.ID.Compare(newest) > 0 {
			newest = m.ID
		}
	}
	for _, sent := range All[Exchange](p.upTo, Anywhere) {
		consider(sent.What.Request)
	}
	for _, applied := range All[Participated](p.upTo, Anywhere) {
		consider(applied.What.Message)
	}
	switch {
	case e.Locked:
		return "prepared"
	case Any(p.upTo, Anywhere, func(f Participated) bool {
		return f.Partition == e.Partition && f.Message.ID == newest && f.Message.Commits()
	}):
		return "applied"
	}
	return "never seen"
}
