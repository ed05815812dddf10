// Command runner performs one simulated run for the laboratory (see package lab). Its argument is a
// lab.Order in JSON, which describes the run. It prints the resulting lab.Story, also in JSON.
//
// The command must be built with the seeded Go runtime, which makes runs reproducible, and with the
// "mutants" build tag, because some experiments enable a known bug. Package site builds it for
// browsers, and package labtest builds it for tests.
package main
