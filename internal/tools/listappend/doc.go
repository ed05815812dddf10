// Package listappend checks whether a history of transactions is strictly serializable. It uses the
// method of Elle (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
// Observations", VLDB 2020), and needs no search through possible orders.
//
//	for _, problem := range listappend.Check(txns) {
//		fmt.Println(problem)
//	}
//
// # The method
//
// Every key is a list. A transaction appends values that no other transaction appends, and reads whole
// lists. So each read shows the order of all earlier writes to its key. That gives four kinds of edges
// between two transactions. Each means that the first one must come before the second:
//
//	write-write  the second has appended the value that follows a value of the first
//	write-read   a read of the second ends with a value of the first
//	read-write   a read of the first lacks a value of the second
//	real time    the first had its reply before the second was sent
//
// The history is strictly serializable if this graph has no cycle. For example, T appends 1 to a and 2
// to b, and R reads a = [1] and b = []. A write-read edge leads from T to R, and a read-write edge back.
// Check reports the shortest cycle (graph.go).
//
// Some faults need no graph (check.go): a value that occurs twice, that a failed transaction has
// appended, or that no transaction has; an acknowledged value that a later read lacks; two reads of
// which neither is a prefix of the other; a transaction that does not see its own appends.
//
// # Outcomes
//
// A transaction with an unknown outcome counts as committed if a read shows one of its values, and is
// ignored otherwise. It has no end, so no real-time edge begins at it.
//
// # Earlier states
//
// A restore and a standby promise less than a read: [CheckPrefix] checks that.
//
// # Left out
//
// Sending transactions: package checker does that. A history proves most if it ends with a read of
// every key.
package listappend
