// Package exercises does the exercises that break the product, and checks that each fails the tests
// that its page names (`go test -tags exercises ./test/exercises`).
//
// docs/tour.md describes its changes in words, so exercises_test.go has each as a replacement of
// text. The compiler gets a changed copy of the file (go test -overlay), and the source stays as it
// is. The pages of docs/learn print commands that switch a mutant on, and these run as printed.
//
// That the same tests pass without the change is left to `go test ./...`.
package exercises
