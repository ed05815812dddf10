// Package status interprets a cluster's raw status report for a human reader. It determines whether
// the cluster is healthy, how its nodes differ from each other, and what an administrator should be
// warned about before making a change. It is shared by vega-client and the web console.
//
//	v := status.New(st)      // st is the reply to the administrative status operation
//	h := status.Evaluate(st) // "degraded: node db1 is down"
//	v.Locate(key)            // slot 10778, partition 5, led by db2
//	v.Warnings(&request)     // "the cluster will be left with 2 nodes: each partition will have 2 replicas..."
//
// The package performs no I/O and does not read the clock.
package status
