// Package dataset gives the engine's execution strategies (packages read, direct and optimistic)
// shared access to the data of one node. It locates keys (Route, KeyLocation), locks the stripes
// that guard them (StripeLocks), scans the tables, and submits writes to the log (Dataset.Commit).
//
//	data := dataset.New(ctx, node, environment)
//	position, err := data.Commit(&dataset.Submission{Now: now, Parts: parts})
//
// The package is independent of client connections and does not decide which strategy executes a
// request. See package engine for both topics.
package dataset
