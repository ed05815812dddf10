// Package property runs property-based tests of package rapid with a fixed seed, so that a change
// does not fail because of a rare, older bug. The variable RAPID_SEED or the flag -rapid.seed
// selects other cases; `make check-all` draws a fresh seed.
package property
