// Package labtest lets tests run the laboratory's simulator without a browser. A test passes an
// order, which describes a simulated run, and receives a story, which narrates that run (see
// package lab). Each run takes place in its own process. Like seeded.Build, the package requires
// Linux.
//
//	var runner labtest.Runner
//	func TestMain(m *testing.M) { defer runner.Remove(); m.Run() }
//	story := runner.Run(t, order)
//
// [Runner.Observe] also returns the run's events, and [Run.CheckCaptions] checks the story against
// them. A new sentence in the narrator needs a rule in rules.go.
package labtest
