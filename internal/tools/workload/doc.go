// Package workload is a load generator for key-value servers. It implements `vega-client bench`.
//
//	report, err := workload.Run(ctx, workload.Native{Client: c}, workload.Config{
//		Records: 100_000, Callers: 64, Load: true, Duration: 10 * time.Second,
//	})
//
// A record is a key with its value, a caller is a goroutine that sends requests, and a mix defines
// the proportions of reads, updates and other requests. Mixes A to F and their request
// distributions come from the Yahoo! Cloud Serving Benchmark (Cooper et al., "Benchmarking Cloud
// Serving Systems with YCSB", SoCC 2010, section 4 and table 2).
//
// A workload runs in phases. It loads the records, warms up the server, and then runs and measures
// the mix. If Config.Verify is set, it finally reads every record back.
//
// # How latency is measured
//
// In a closed loop (Config.Rate is 0), a caller sends its next request as soon as it receives the
// reply to the previous one. Latency is the time from sending the first byte to receiving the
// reply.
//
// In an open loop (Config.Rate is positive), requests follow a fixed schedule. If a caller is still
// busy when its next request is due, that request's latency is measured from the scheduled time
// rather than from the time it is sent. Otherwise a stalled server would receive fewer requests
// while it is slow, and the report would hide the stall, an effect known as coordinated omission.
// If the caller was idle and merely woke up late, the server is not to blame, so latency is
// measured from the time the request is sent.
//
// Latencies are recorded in HDR histograms that cover 1 µs to one minute with three significant
// digits.
//
// # Verification
//
// If Config.Verify is set, each value embeds checksums of its key and its contents, and every read
// verifies them. Replies in the native protocol also carry versions. Once a write has been
// acknowledged with version v, any later read must return a version of at least v. A lost write is
// therefore detected by the next read of that key, or at the latest by the final pass over all
// records. The check also works across server restarts, because versions keep increasing.
//
// # Differences from YCSB
//
//   - Records have a single field.
//   - A hash table is unordered, so a scan (mix E) reads one page of entries, starting where the
//     same caller's previous scan stopped.
//   - The zipfian distribution never selects records that were inserted during the run, so that
//     each record's popularity stays constant.
//   - Zipfian ranks are drawn exactly (by rejection-inversion) and mapped to records by a
//     permutation. YCSB uses an approximation and a hash function that has collisions.
package workload
