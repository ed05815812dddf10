// Package labtest lets tests execute laboratory orders (see package lab) without a browser. Each
// run takes place in its own process. Like seeded.Build, the package requires Linux.
//
//	var runner labtest.Runner
//	func TestMain(m *testing.M) { defer runner.Remove(); m.Run() }
//	story := runner.Run(t, order)
package labtest
