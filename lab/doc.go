// Package lab turns a simulator run into a story: a space-time diagram, with a sentence that
// narrates each important event. An [Order] describes the run, and the laboratory displays the
// resulting [Story] in the browser.
//
//	// Call this at most once per process; see command runner.
//	story, err := lab.Run(&lab.Order{Seed: 7, Nodes: 3, Scenario: &world.Scenario{…}}, world.Run)
//	story.Steps[0].Text   // "Ana taps ♥. The app asks node 1, the leader."
//	story.Verdict.Legal   // the result of package lincheck, which checks what the clients saw
//
// The run executes VegaDB's real code, as described in package world. Package lab does not model
// anything itself, so a story contains only the events of the run ([world.Event]) and the checker's
// verdict. The same order always produces the same story, including in a browser.
//
// Texts are Markdown, restricted to **bold** and `code`. Because an order can come from a link, a
// text may contain input from an attacker. A page must escape texts before displaying them.
//
// The subdirectories contain the rest of the laboratory. No production package imports any of it.
//
//	experiments   the texts and simulator runs of the fourteen experiments
//	runner        the command that executes one order
//	site          builds the web page
//	serve         the command that serves the page locally
//	labtest       executes orders in tests, without a browser
package lab
