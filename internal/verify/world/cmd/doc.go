// Command cmd runs simulated clusters: one seed with the logs of its nodes, or many seeds with a summary.
//
//	go run ./internal/verify/world/cmd -seed 7 -v
//	go run ./internal/verify/world/cmd -h
package main
