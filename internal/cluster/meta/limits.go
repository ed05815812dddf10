package meta

// These limits bound the contents of a State, the cluster configuration that is replicated to every
// node, which keeps its snapshot down to a few MiB. They are enforced both when a command is
// applied and when a state is decoded. Limits on text are in bytes.
const (
	MaxPartitions = 16384 // one per hash slot
	MaxReplicas   = 9     // per partition
	MaxMembers    = 1000
	// MaxScriptBytes is the size of the largest script that fits into a command.
	MaxScriptBytes = 1 << 20

	maxActual = 64 // replicas in a partition's Raft configuration, with learners
	// A tombstone is the ID of a removed node, which is retained so that the node cannot rejoin.
	maxTombstones     = 65536
	maxSettings       = 256
	maxSettingKey     = 64
	maxSettingValue   = 4 << 10
	maxUsersBytes     = 1 << 20 // matches the limit in package auth
	maxLibraries      = 1024
	maxLibraryName    = 256
	maxLibrariesBytes = 1 << 20 // total size of all library names and code
	maxScriptsBytes   = 4 << 20 // total size of all scripts
	minScriptBytes    = 1 << 10 // smallest size charged per script; bounds their number
	maxAddress        = 256     // host:port
	maxName           = 64
	maxZone           = 64
	maxVersion        = 64
	maxResultText     = 256
	maxRecent         = 4096    // requests retained for deduplication
	maxCommandBytes   = 2 << 20 // large enough for a JSON-escaped users document
)
