// Package fitness decides whether a node is too sick to lead. Raft replaces a leader that has died,
// but keeps one that is merely slow. Each node therefore runs a [Judge], which compares the node with
// a few of its peers and holds it back from leading if it is much worse than they are.
//
// The package does no I/O and reads no clock. Its user calls [Judge.Step] whenever the previous step
// says so, sends the resulting pings, passes received pings to [Judge.Receive], and announces the
// [Standing] of the resulting [Verdict] to all members:
//
//	out := judge.Step(&input)
//	for _, p := range out.Pings {
//		send(p.To, p.Append(nil))
//	}
//	announce(out.Verdict.Standing)
//	sleep(out.Wait)
//
// A verdict is made in three stages, each of which has its own file:
//
//  1. Pings measure the round trips to a bounded number of peers (link.go).
//  2. The node's commit cost, the time that a write would take if the node led, is compared with the
//     costs of those peers (cost.go). A node that keeps losing this comparison, or that stalls or
//     crashes repeatedly, earns a penalty (penalty.go).
//  3. A penalty becomes a hold if that leaves a majority of each of the node's groups free to lead
//     (minority.go).
//
// A hold is only a preference among the replicas of a group, which package reconfig applies. No
// guarantee depends on it. See docs/design/membership.md for the reasons behind the design.
package fitness
