// Command runner simulates a VegaDB cluster for the laboratory, a web page that shows how the
// cluster behaves as an annotated diagram (see package lab). The nodes run VegaDB's real code in a
// single process, with a simulated network, disks and clock, while simulated clients send requests.
//
// The command's argument is a lab.Order in JSON, which specifies the seed, the number of nodes and
// the scenario to run. It performs one run and prints a lab.Story, also in JSON, which contains the
// run's events with their captions and a verdict on the results that the clients saw:
//
//	runner '{"seed":7,"nodes":3,"script":"Ana 20 put note milk"}' > story.json
//
// If the order is wrong, the command prints {"problems":[…]} instead (see lab.Problems), and exits
// with status 1. With the flag -events, the story is followed by one line for each world.Event.
//
// An ordinary "go build" produces only a stub that prints an error. The real command must be built
// by package seeded, whose patched Go runtime makes scheduling and time deterministic. It also
// needs the "mutants" build tag, because some experiments enable a known bug. To use it, run "go
// run ./lab/serve", which has package site compile it to WebAssembly and then serves the page.
// Package labtest builds a native binary for tests.
package main
