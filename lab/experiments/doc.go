// Package experiments defines the laboratory's fourteen experiments as data: the texts that the
// reader sees, and the runs that the simulator executes.
//
// All experiments follow the same pattern. A person tries to do something simple, such as saving a
// note. The reader predicts the outcome, watches the run and reads the verdict. The reader then
// explores a table of variations, in which each cell is another run with the same seed and one
// changed setting. [Experiment.Order] returns the run for a cell, and a [Finding] describes its
// result.
//
// The tests run every cell. They check each sentence of the story (sentences_test.go) and each
// claim in a finding (findings_test.go) against the node cards, arrows and replies of the run.
//
// [Recorded] returns a recording of each experiment's first run, which both the web page and
// lab/lessons use. After you change an experiment or the narrator's sentences, regenerate the
// recordings with `go -C test/browser run ./learn`.
//
// The texts are written for beginners, so keep sentences short and explain each technical term when
// you introduce it. They use the same subset of Markdown as package lab.
package experiments
