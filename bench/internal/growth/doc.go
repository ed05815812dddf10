// Package growth grows a cluster of built servers with default settings from one node to many, and drains
// it back to three, while `vega-client check --transactions` works.
//
// The first node is filled with keys. Then the cluster takes each size of [Sizes] in turn: the nodes of a
// step join, or are drained, at the same time, and the next step begins when nothing moves or splits any
// more. A drained node stays a member until the check has ended, because a Redis client that is connected
// to it would lose its connection. Then these nodes are removed.
//
// Paced callers read and write the filled keys beside the check. Their latency is sampled together with
// the status of the cluster (samples.go). [Result.Faults] lists the promises that a run has broken.
package growth
