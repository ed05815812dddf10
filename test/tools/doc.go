// Package tools tests the packages of internal/tools against whole nodes and clusters in the test's
// process. Each file begins with the name of its package, except formats_test.go, which reads the files of releases.
//
// The tests are here, and not beside their code, to save compile time. A node imports several of these
// packages, so Go would compile and link a node again for the tests of each.
package tools
