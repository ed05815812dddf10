// Package lab turns a simulator run into a story: a space-time diagram, with a sentence that
// narrates each important event. An [Order] describes the run, and the laboratory displays the
// resulting [Story] in the browser.
//
//	// Call this at most once per process; see command runner.
//	story, err := lab.Run(&lab.Order{Seed: 7, Nodes: 3, Script: "Ana 20 incr likes"}, world.Run)
//	story.Steps[0].Text   // "Ana adds 1 to “likes”. The app asks node 1, the leader. …"
//	story.Verdict.Legal   // the result of package lincheck, which checks what the clients saw
//
// The run executes VegaDB's real code, as described in package world. Package lab does not model
// anything itself, so a story contains only the events of the run ([world.Event]) and the checker's
// verdict. The same order always produces the same story, including in a browser.
//
// The narrator decides from the types and fields of events, and never from the text of a value, a
// reply or a log line. Steps are Markdown, restricted to **bold**, `code`, and a backslash that
// escapes the next character. All other texts are plain. Because an order can come from a link, a
// text may contain input from an attacker. A page must escape texts before displaying them.
//
// # Scripts
//
// Each line of [Order.Script] has a person's name, a time in milliseconds and an operation. A line
// that begins with # is a comment. A person performs one operation at a time, in the order of their
// times.
//
//	Ana 20 put note oat milk       a value may have several words; swap is a conditional put
//	Ana 50 incr likes x5/20        five times, at intervals of 20 ms
//	Ana 90 delete note
//	Ben 90 get note local @2       at a read level, trying node 2 first
//	Ben 95 get note bounded age=200
//	Ben 99 lock page ttl=300       without the lock, Ben skips his remaining operations
//	Ben 99 put "my key" "@home"    quotes protect spaces and words that look like options
//
// Within quotes, two quotes stand for one. A scenario with accounts has the operations "transfer 30"
// and "balances" instead. This package is the only parser of scripts, and [Run] reports each wrong
// line or setting as a [Problem].
//
// The subdirectories contain the rest of the laboratory. No production package imports any of it.
//
//	experiments   the texts and simulator runs of the fourteen experiments
//	runner        the command that executes one order
//	site          builds the web page
//	serve         the command that serves the page locally
//	labtest       executes orders in tests, without a browser
package lab
