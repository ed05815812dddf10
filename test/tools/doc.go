// Package tools tests the packages in internal/tools, internal/recovery and internal/memscan
// against complete nodes and clusters that run inside the test process. File names generally begin
// with the name of the package under test. formats_test.go checks that files written by earlier
// releases can still be read.
//
// The tests live here rather than next to their code to save compile time. A node imports several
// of these packages, so Go would otherwise have to compile and link the node again for each
// package's tests.
package tools
