// Package labtest executes orders of package lab in tests, without a browser. Each run is a
// process. It needs Linux, as seeded.Build does.
//
//	var runner labtest.Runner
//	func TestMain(m *testing.M) { defer runner.Remove(); m.Run() }
//	story := runner.Run(t, order)
package labtest
