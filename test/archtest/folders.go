package archtest

// module is the import path of the repository's root.
const module = "github.com/prakashpandey/vegadb"

// The tables below contain lists of patterns, separated by spaces. A pattern is a package
// ("node"), or a folder with all packages in and below it ("node/..."). Paths are relative to the
// module and leave out a leading "internal/". Package vegadb itself is ".".

// common is what all packages may import, except those in base and protocol themselves.
const common = "base/... protocol/..."

// mayImport maps a pattern to the packages of this module that it may import beside common. The
// longest pattern that matches a package applies, so a new package gets the rule of its folder.
var mayImport = map[string]string{
	// Programs and public packages.
	"cmd/...":       "cli/clientcmd cli/routercmd cli/servercmd",
	"cli/...":       "",
	"cli/servercmd": ". auth cli/commandline cluster/... node/... server/... tools/... types",
	"cli/routercmd": "cli/commandline app",
	"cli/clientcmd": "cli/commandline client cluster/status command command/syntax changelog tools/... types",

	".":          "app cluster/status node server/admin tools/backup",
	"vegadbtest": ". node",
	"client/...": "client cluster/ring changelog retry",
	"retry":      "",

	// The assembly of a node.
	"app": "auth request client cluster/... command engine node/... script server/... storage/... tools/backup " +
		"tools/archive tools/memscan tools/metadata tools/undo types",

	// Front ends. They reach the data through a request.Backend.
	"server": "auth request server/metrics server/native server/bus server/netloop server/pubsub server/redis " +
		"server/session",

	"server/...":     "command/...",
	"server/local":   "node/catalog node/peers cluster/ring storage/store cluster/nodeapi node/copies/... node/snapshots node/memory node/status node node/partition",
	"server/netloop": "",
	"server/metrics": "command/... server/otlp",
	"server/bus":     "",
	"server/pubsub":  "cluster/ring command/... auth request server/bus storage/store",
	"server/session": belowSessions + "server/netloop",
	"server/redis":   belowSessions + "server/session server/redis/...",
	"server/native":  belowSessions + "server/session",
	"server/proxy":   "auth request retry script client storage/store cluster/ring command/...",
	"server/admin":   "cluster/status server auth server/metrics",
	"server/console": "auth request server/... cluster/status command/... types",

	"server/redis/clients": "command request server/metrics server/pubsub server/session storage/store",
	"server/redis/hotkeys": "cluster/ring request server/metrics",

	// The middle: from a request to the log. Data types do not import each other.
	"auth/...":   "command",
	"request":    "auth cluster/ring command script storage/store",
	"engine":     belowEngine + "engine/... storage/snapshot",
	"engine/...": belowEngine + "engine/functions engine/inplace engine/migrate engine/remote engine/reserve",
	"engine/optimistic": belowEngine + "engine/functions engine/inplace engine/migrate engine/remote engine/reserve " +
		"search/definitions search/schema types/json",
	"engine/read":     belowEngine,
	"engine/direct":   belowEngine + "engine/feed",
	"engine/blocking": belowEngine,
	"engine/feed":     belowEngine,
	"engine/search":   belowEngine + "search/... types/json",

	"script/...":  "script/...",
	"types":       "types/... command/...",
	"types/...":   "command types/internal/... storage/hyperloglog storage/store",
	"command":     "command/syntax storage/store",
	"command/...": "command/... storage/store",

	// The search engine is a leaf: it knows nothing of Raft, partitions, sessions or the store.
	"search/...": "search/...",

	// Replication and storage.
	"node":         "node/... cluster/... command changelog/... storage/...",
	"node/sweeper": "cluster/statemachine command node/partition node/standby storage/store",
	"node/partition": "cluster/meta cluster/nodeapi cluster/raftgroup cluster/reconfig cluster/ring " +
		"cluster/statemachine cluster/txn changelog command node/memory node/peers node/recorder " +
		"node/sideload node/split/fork node/standby storage/...",
	"node/...": "cluster/raftgroup cluster/statemachine cluster/ring cluster/txn command changelog/... storage/...",

	"node/memory": "cluster/meta cluster/raftgroup cluster/ring cluster/statemachine command node/peers " +
		"storage/store storage/wal",
	"node/split": "cluster/meta cluster/raftgroup cluster/ring cluster/statemachine command node/memory " +
		"node/partition node/peers node/split/fork storage/snapshot storage/store",
	"node/transactions": "cluster/coordinator cluster/exchange cluster/ring cluster/txn command " +
		"node/partition node/peers node/traffic",
	"node/split/fork": "cluster/ring cluster/statemachine command storage/store",
	"node/status":     "changelog cluster/... command node/... storage/wal",
	"node/traffic": "cluster/coordinator cluster/crosspartition cluster/meta cluster/ring node/memory " +
		"node/metagroup node/partition node/peers node/split/fork storage/snapshot storage/store",

	"node/snapshots": "cluster/... changelog command node/datadir node/memory node/metagroup node/partition " +
		"node/peers node/recorder node/sideload storage/...",
	"node/copies/...": "cluster/... changelog command node/datadir node/metagroup node/partition node/peers " +
		"node/recorder node/snapshots node/standby storage/...",
	"node/salvage": "changelog cluster/meta cluster/ring cluster/txn command",
	"node/standby": "cluster/meta cluster/statemachine",

	"node/members":  "cluster/... node/datadir node/metagroup node/partition node/peers storage/wal",
	"node/catalog":  "cluster/meta command node/datadir node/metagroup node/partition node/peers node/standby",
	"node/admin":    "cluster/... node/catalog node/members node/metagroup node/peers node/verifier",
	"node/verifier": "cluster/meta cluster/ring command node/metagroup node/partition node/peers storage/...",
	"node/replicas": "cluster/... command node/datadir node/metagroup node/partition node/peers node/sideload " +
		"node/split/fork storage/...",
	"node/metagroup": "cluster/... command",
	"node/peers":     "cluster/... node/datadir node/metagroup",

	"cluster/...":         "cluster/ring",
	"cluster/coordinator": "cluster/exchange cluster/txn",
	"cluster/nodeapi":     "cluster/ring storage/store",
	"cluster/reconfig":    "cluster/meta cluster/raftgroup cluster/ring",
	"cluster/raftgroup":   "cluster/ring storage/wal",
	"cluster/statemachine": "cluster/raftgroup cluster/ring cluster/txn command changelog " +
		"storage/store storage/wal",
	"cluster/txn": "cluster/exchange cluster/ring",

	"changelog":      "",
	"changelog/redo": "command changelog storage/store",

	"storage/...":    "storage/store",
	"protocol/glob":  "protocol/resp",
	"protocol/stats": "base/...",
	"protocol/wire":  "base/... protocol/stats",
	"protocol/...":   "base/... protocol/wire",
	"base/...":       "base/database base/footprint base/invariants base/mutant base/timeutil base/vfs",
	"base/testnet":   "base/network",

	// Tools work as clients, or on the files of a backup.
	"tools/...": "tools/... client cluster/ring cluster/status command changelog/... storage/snapshot " +
		"storage/store types",
	"tools/metadata":     "client search/definitions",
	"tools/undo/putback": "tools/... client search/definitions storage/store",
	"tools/redisconf":    "auth command types",
	"tools/standby":      "tools/... auth client command changelog/... storage/snapshot storage/store types",

	"tools/survey": "tools/... client command command/syntax storage/store types",

	// The course. Its own tests check the order of the steps.
	"learn/...": "learn/... cluster/raftgroup cluster/ring cluster/transport storage/wal",

	"learn/15-tradeoffs": "learn/... . app cluster/status node testkit/simnet",
	"learn/killtest":     "learn/... testkit/... tools/history",

	"learn/19-transactions/grader": "learn/... tools/history tools/listappend",

	// Tests and helpers for the build.
	"testkit/enginetest/harness": testedProduct + "testkit/... engine/... request server/...",

	"testkit/...":          testedProduct + "testkit/... vegadbtest",
	"testkit/enginetest":   testedProduct + "testkit/... auth engine/dataset request script",
	"testkit/faultyserver": ". cli/servercmd node testkit/faultfs",
	"sim/...":              testedProduct + "engine/search testkit/... sim/...",
	"lab/...":              testedProduct + "testkit/... sim/... lab/...",
	"test/...":             "",
	"scripts/...":          "",
	"packaging/...":        "",
}

// testedProduct is what the means of testing may import of the product.
const testedProduct = ". app client cluster/... command/... changelog/... node/... storage/... tools/... types/... "

// belowEngine is what the engine and all its strategies may import. No strategy may import package engine.
const belowEngine = "engine/dataset engine/keyqueue auth cluster/coordinator cluster/crosspartition " +
	"cluster/exchange cluster/ring command cluster/statemachine node/copies/changes changelog/... node/standby node " +
	"node/partition request script storage/store storage/wal node/transactions cluster/meta node/catalog " +
	"node/memory node/peers node/traffic "

// belowSessions is what a session and the front ends of both protocols may import.
const belowSessions = "auth cluster/nodeapi cluster/ring command/... request script server/metrics " +
	"server/bus server/otlp server/proxy server/pubsub storage/store "

const (
	sockets    = "net "
	diskFiles  = "os io/ioutil "
	randomness = "math/rand math/rand/v2 crypto/rand "
)

// mustNotImport lists the packages that promise to have no clock, randomness, files or sockets.
// They receive these through constructors and arguments. Test files are not checked.
var mustNotImport = map[string]string{
	"command types/... script/... cluster/raftgroup cluster/statemachine": sockets + diskFiles + randomness,
	"protocol/resp protocol/wire":                                         sockets + diskFiles + randomness,
	"cluster/reconfig":                                                    sockets + diskFiles + randomness + "sync",
	"cluster/relay":                                                       sockets + diskFiles + randomness + "time sync",
	"cluster/meta cluster/ring cluster/txn changelog/...":                 sockets + diskFiles + randomness + "time",
	"search/...":                   sockets + diskFiles + randomness,
	"retry":                        sockets + diskFiles + randomness + "sync context",
	"storage/snapshot storage/wal": sockets + "math/rand",
}

// noDirectFiles lists the packages that must access every file through vfs, so that tests can
// simulate crashes and full disks. They may import os for error values, but must not call
// functions that open or change files.
const noDirectFiles = "cluster/raftgroup cluster/statemachine command engine/... node node/copies/... node/partition " +
	"node/recorder node/snapshots auth storage/... tools/archive tools/backup types/..."

// fileCalls are the functions of package os that noDirectFiles may not call.
const fileCalls = "Create CreateTemp Mkdir MkdirAll MkdirTemp Open OpenFile ReadDir ReadFile Remove RemoveAll Rename " +
	"Stat Truncate WriteFile Link Symlink"
