// Package property runs property-based tests with package rapid, using a fixed seed by default. The
// fixed seed keeps an unrelated change from failing just because it happened to trigger a rare
// existing bug. To try other cases, set the RAPID_SEED environment variable or the -rapid.seed
// flag. `make check-all` picks a new seed for each run.
package property
