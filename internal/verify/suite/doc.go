// Package suite divides the tests into a quick form and a long form.
//
// `go test ./...` runs the quick form, which must end within three minutes on two cores. The build
// tag long selects the long form (`make test-long`), which continuous integration runs too.
//
// A test that repeats something takes its count from [Size]:
//
//	for seed := range suite.Size(5, 60) { … }
//
// A test that cannot be made quick is in a file with the build tag long. Its feature also needs a
// quick test, at a lower level or with fewer nodes.
//
// Most slow tests only wait, for an election or a timeout. They call t.Parallel, and the TestMain of
// their package calls [Overlap]. Only tests import this package.
package suite
