// Command sim runs simulated clusters: one seed with the logs of its nodes, or many seeds with a summary.
//
//	go run ./sim -seed 7 -v
//	go run ./sim -h
package main
