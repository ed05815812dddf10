// Package experiments defines the laboratory's fourteen experiments as data: the texts that the
// reader sees, and the runs that the simulator executes.
//
// All experiments follow the same pattern. A person tries to do something simple, such as saving a
// note. The reader predicts the outcome, watches the run and reads the verdict. The reader then
// explores a table of variations, in which each cell is another run with the same seed and one
// changed setting. [Experiment.Order] returns the run for a cell, and a [Finding] describes its
// result.
//
// `go test -tags simulator` runs every cell. It checks each caption, and the labels of the cell's row
// and column (settings_linux_test.go), against the simulator's events. It checks each claim in a
// finding (findings_test.go) against the node cards, arrows and replies of the run.
//
// [Recorded] returns a recording of each experiment's first run, which both the web page and
// lab/lessons use. The same tests fail if a recording differs from the simulator's run, which any
// change to VegaDB can cause. `go -C test/browser run ./learn` then updates the recordings and the
// lessons.
//
// The texts are written for beginners, so keep sentences short and explain each technical term when
// you introduce it. They use the same subset of Markdown as package lab.
package experiments
