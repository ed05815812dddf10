// Package listappend checks whether a history of transactions is strictly serializable. It uses the
// method of Elle (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
// Observations", VLDB 2020), which avoids searching through the possible orders.
//
//	for _, problem := range listappend.Check(txns) {
//		fmt.Println(problem)
//	}
//
// # Method
//
// Every key holds a list. Transactions append unique values to lists and read entire lists, so each
// read reveals the order of all earlier writes to its key. From this, the checker builds a
// dependency graph with four kinds of edges. An edge from A to B means that A must precede B in any
// valid serial order:
//
//	write-write  B appended the value that follows a value appended by A
//	write-read   a list that B read ends with a value appended by A
//	read-write   a list that A read is missing a value appended by B
//	real time    A received its reply before B was sent
//
// The history is strictly serializable if the graph is acyclic. For example, suppose that T appends
// 1 to a and 2 to b, and that R reads a = [1] and b = []. A write-read edge leads from T to R and a
// read-write edge leads back, so the history is illegal. Check reports the shortest cycle
// (graph.go).
//
// Some anomalies can be detected without the graph (check.go):
//
//   - A value appears twice, was appended by a failed transaction, or was never appended.
//   - An acknowledged value is missing from a later read.
//   - Two reads of a key diverge, so that neither is a prefix of the other.
//   - A transaction does not see its own appends.
//
// # Outcomes
//
// A transaction with an unknown outcome counts as committed if any read returns one of its values,
// and is ignored otherwise. Since it has no return time, it has no outgoing real-time edges.
//
// # Earlier states
//
// A restored backup or a standby offers a weaker guarantee than a read does: its state need only
// reflect a prefix of some serial order. [CheckPrefix] checks that guarantee.
//
// # Scope
//
// This package does not execute transactions; package checker does. A history is most conclusive if
// it ends with a read of every key.
package listappend
