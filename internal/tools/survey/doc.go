// Package survey inspects a running Redis or Valkey server and reports what to expect from
// migrating it to VegaDB.
//
//	report, err := survey.Take(ctx, server, survey.Options{Sample: 10000, MaxValueBytes: 64 << 20})
//
// The survey never writes to the server. It examines INFO, the commands used since startup and
// their documented options, the settings, scripts, modules and users, the type and size of every
// key, and a random sample of values. The sample is loaded into the same kind of table that a node
// uses, so the memory estimate for VegaDB is based on a measurement.
package survey
