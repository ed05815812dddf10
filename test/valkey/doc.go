// Package valkey runs Valkey's own test suite against VegaDB. The suite is not part of this
// repository; scripts/valkey-suite.sh extracts it from Debian's source package. Run it with "make
// test-valkey":
//
//	make test-valkey FILES="type/hash type/zset"   # selected files
//	make test-valkey FILES=type/list ONLY=LPOS     # selected tests
//	make test-valkey NODES=5                       # five nodes with 12 partitions
//
// Each file is first run against a real valkey-server, without DEBUG and replication. Every test
// that passes there must also pass on VegaDB, unless testdata/differences.txt lists it with a
// reason. testdata/differences_cluster.txt lists additional exceptions for clusters.
package valkey
