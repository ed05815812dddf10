// Package valkey runs Valkey's own tests against a node: `make test-valkey`. The tests are not part
// of this repository; scripts/valkey-suite.sh takes them from Debian's source package.
//
//	make test-valkey FILES="type/hash type/zset"     some files
//	make test-valkey FILES=type/list ONLY=LPOS       tests by name
//	make test-valkey NODES=5                         on five nodes with 12 partitions
//
// Each file first runs against a real valkey-server, without DEBUG and replication. A test that
// passes there has to pass on VegaDB, too, unless testdata/differences.txt names it with a reason.
// testdata/differences_cluster.txt has further ones for a cluster.
package valkey
