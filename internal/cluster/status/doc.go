// Package status evaluates the status of a cluster for people: whether it is healthy, what differs
// between its nodes, and what an administrator should know before a change. vega-client and the
// console share it.
//
//	v := status.New(st)       // st is the reply to the administrative operation status
//	h := status.Judge(st)     // "degraded: node db1 is down"
//	v.Warnings(&request)      // "without it the cluster has 2 nodes: each partition will have 2 replicas instead of 3"
//
// It does no I/O and has no clock.
package status
