// Package redisconf converts the configuration file of a Redis or Valkey to settings of VegaDB, for
// `vega-server config --from`. With the same table, a server takes the command line of redis-server: see
// [CommandLine].
//
//	result, err := redisconf.Convert("redis.conf", redisconf.Options{ReadFile: os.ReadFile, Glob: filepath.Glob, …})
//	for _, line := range result.Lines { fmt.Println(line) } // redis.conf:7: maxmemory: taken: memory-limit = 2GiB
//
// Invariants of Convert:
//
//   - Each line that is not empty or a comment gets a Verdict with a reason, also in included files and the ACL file.
//   - The settings pass config.Server.Validate.
//   - Settings that can lose acknowledged writes, or let clients in without a password, come with a warning.
//   - A line about access that cannot be converted never gives more access: it is an error, or its user is left out.
//   - Lines, warnings and errors contain no passwords. The ACL file has only their hashes.
//
// Where the file says nothing, Redis's defaults apply to the address and to TLS, and VegaDB's to everything else.
// So a file without appendfsync gets fsync always.
//
// Left out: the topology. Replicas and clusters are set up in another way; see docs/cluster.md.
package redisconf
