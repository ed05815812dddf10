// Package lab converts a run of the simulator into a story: a space-time diagram with a sentence
// for each important event. The laboratory in the browser displays stories.
//
//	story, err := lab.Run(&lab.Order{Seed: 7, Nodes: 3, Scenario: &world.Scenario{…}}, world.Run) // once in a process: see command runner
//	story.Steps[0].Text   // "Ana taps ♥. The app asks node 1, the leader."
//	story.Verdict.Legal   // the result of package history, which checks what the clients saw
//
// The run executes the product's code, as package world describes. Package lab has no model of its
// own: a story contains only events of the run ([world.Event]) and the checker's verdict. The same
// order always produces the same story, also in a browser.
//
// Texts are Markdown, but use only **bold** and `code`. Orders can come from a link, so texts can
// contain words that an attacker wrote. A page must escape them before it displays them.
//
// The rest of the laboratory is in this folder. No product package imports it:
//
//	experiments   the thirteen experiments: their texts, and their runs for the simulator
//	runner        the program that executes one order
//	site          builds the web page
//	serve         the command that serves the page on this computer
//	labtest       executes orders in tests, without a browser
package lab
