package meta

// Limits of the content of a State. They keep a snapshot small (at most a few MiB). They are checked when a
// command is applied and when a state is decoded.
const (
	MaxPartitions = 16384 // the number of slots
	MaxReplicas   = 9     // of one partition
	MaxMembers    = 1000
	// MaxScriptBytes is the size of the largest script that fits into a command.
	MaxScriptBytes = 1 << 20

	maxActual         = 64 // replicas of one partition in a report, including learners
	maxTombstones     = 65536
	maxSettings       = 256
	maxSettingKey     = 64
	maxSettingValue   = 4 << 10
	maxUsersBytes     = 1 << 20 // limit of package auth
	maxLibraries      = 1024
	maxLibraryName    = 256
	maxLibrariesBytes = 1 << 20 // names and code of all function libraries
	maxScriptsBytes   = 4 << 20 // of all scripts
	minScriptBytes    = 1 << 10 // a shorter script counts as this much, which limits their number
	maxAddress        = 256     // host:port
	maxName           = 64
	maxZone           = 64
	maxVersion        = 64
	maxResultText     = 256
	maxRecent         = 4096    // requests remembered for deduplication
	maxCommandBytes   = 2 << 20 // a users document in JSON, escaped
)
