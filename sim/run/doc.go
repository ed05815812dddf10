// Command run simulates one cluster with one seed. It prints the run's statistics to standard
// output as JSON, and a diagnostic report to standard error if the run fails or -v is set.
//
// It requires the deterministic runtime from package seeded, so it is not normally run directly.
// The sim command builds it and starts a separate process for each seed.
package main
