// Step 19 transfers money between accounts in different groups, and crashes the coordinator at the worst moment.
package main

import (
	"fmt"
	"log"
	"strconv"

	"github.com/prakashpandey/vegadb/learn/19-transactions/grader"
	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// balance parses the value of an account. An account that has never been written has a balance of 100.
func balance(value string) int {
	if amount, err := strconv.Atoi(value); err == nil {
		return amount
	}
	return 100
}

// transfer returns a transaction that moves amount between two accounts. The transaction writes
// nothing if the source account has insufficient funds.
func transfer(id, amount int, from, to string) grader.Request {
	compute := func(values map[string]string) map[string]string {
		if balance(values[from]) < amount {
			return nil
		}
		return map[string]string{
			from: strconv.Itoa(balance(values[from]) - amount),
			to:   strconv.Itoa(balance(values[to]) + amount),
		}
	}
	return grader.Request{
		Transaction: txn.Transaction{ID: id, Keys: []string{from, to}, Compute: compute},
		Text:        fmt.Sprintf("T%d: transfer %d from %s to %s", id, amount, from, to),
	}
}

func main() {
	hang.Watch()
	log.SetFlags(0)
	plan := simulator.Plan{Nodes: grader.Recovery, Ticks: 60, Calm: 100, Events: []simulator.Event{
		groups.At(1, 1, groups.Fault{Message: 11, Effect: groups.Crash}), // Ana's first Finish
		groups.At(1, grader.Recovery, grader.Timeout(11)),
		groups.At(1, grader.Ana, transfer(1, 30, "a", "b")),
		groups.At(22, grader.Ben, transfer(2, 50, "b", "a")),
	}}
	var judge *grader.Judge
	result := simulator.Run(plan, func(w *simulator.World) simulator.System {
		judge = grader.Student().NewJudge(w)
		return judge.System()
	})

	fmt.Println("The accounts a and b hold 100 each. Ana's coordinator crashes after sending its first Finish.")
	if err := groups.Show(result, judge.Events, "transactions.html", "Recovery completes a transfer"); err != nil {
		log.Fatal(err)
	}
}
