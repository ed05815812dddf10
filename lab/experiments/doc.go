// Package experiments contains the laboratory's thirteen experiments as data: their texts, and the
// runs for the simulator.
//
// All have the same form. A person has a small goal. The reader predicts the outcome, watches the
// run and reads the verdict. Then the reader changes one thing at a time: each cell of a table is
// another run with the same seed. [Experiment.Order] returns the run of a cell, and [Finding]
// contains the text for its result. The tests execute all cells. They compare each sentence of
// the story (sentences_test.go) and the claims of each finding (findings_test.go) with the run's
// cards, arrows and answers.
//
// [Recorded] contains the first run of each experiment, for the page and for lab/lessons. Run
// `go -C test/browser run ./learn` after a change of an experiment or of the narrator's sentences.
//
// The texts are for beginners. Sentences are short, and a technical term follows its explanation.
// They are Markdown, as in package lab.
package experiments
