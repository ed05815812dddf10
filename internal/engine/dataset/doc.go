// Package dataset is the data of one node as all strategies of the engine use it: where a key is (Route), how
// stripes are locked, how the tables are scanned, and the one way into the log (Dataset.Commit).
//
//	data := dataset.New(ctx, node, environment)
//	position, err := data.Commit(&dataset.Submission{Now: now, Parts: parts})
//
// It knows no connections and chooses no strategy: package engine explains those.
package dataset
