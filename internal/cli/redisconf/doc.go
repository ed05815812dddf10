// Package redisconf converts a Redis or Valkey configuration file to VegaDB settings. It implements
// `vega-server config --from`. The same rules allow the server to accept a redis-server command
// line; see [CommandLine].
//
//	result, err := redisconf.Convert("redis.conf", redisconf.Options{ReadFile: os.ReadFile, Glob: filepath.Glob, …})
//	for _, line := range result.Lines { fmt.Println(line) } // redis.conf:7: maxmemory: taken: memory-limit = 2GiB
//
// Convert makes the following guarantees:
//
//   - Every directive, including those in included files and in the ACL file, receives a Verdict
//     and a reason.
//   - The resulting settings pass config.Server.Validate.
//   - A warning accompanies any setting that can lose acknowledged writes or that admits clients
//     without a password.
//   - An access control directive that cannot be converted never results in broader access. Either
//     the conversion fails or the affected user is omitted.
//   - Reasons, warnings and errors never contain passwords, and the generated ACL file contains
//     only password hashes.
//
// For anything that the file does not specify, Redis's defaults apply to the address and to TLS,
// and VegaDB's defaults apply to everything else. For example, a file without appendfsync results
// in fsync = always.
//
// The topology is not converted, because VegaDB sets up replicas and clusters differently. See
// docs/cluster.md.
package redisconf
