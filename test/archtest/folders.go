package archtest

// module is the import path of the repository root.
const module = "github.com/prakashpandey/vegadb"

// This file defines the module's layering rules: which of our packages each package may import
// (mayImport), which standard library packages it must avoid (mustNotImport), and which packages
// must not access files directly (noDirectFiles). The code in rules.go enforces them.
//
// The tables contain space-separated lists of patterns. A pattern matches either a single package
// ("node") or all packages in a directory tree ("node/..."). Paths are relative to the module root
// and omit any leading "internal/". The root package, vegadb, is written as ".".

// common lists the packages that any package may import. It does not apply to the packages in base
// and protocol themselves.
const common = "base/... protocol/..."

// mayImport maps a pattern to the packages in this module that the matching packages may import, in
// addition to common. The longest matching pattern applies, so a new package inherits the rule for
// its directory.
var mayImport = map[string]string{
	// Binaries and public packages.
	"cmd/...": "cli/clientcmd cli/routercmd cli/servercmd",
	// An empty list allows only the common packages.
	"cli/...": "",
	"cli/servercmd": ". app auth cli/commandline cli/redisconf cluster/... node/... recovery/backup/s3 " +
		"server/... types",
	"cli/redisconf": "auth command types",
	"cli/routercmd": "cli/commandline app server/adminport/process",
	"cli/clientcmd": "cli/commandline client cluster/status command command/syntax changelog memscan " +
		"nodeclient recovery/... tools/... types",

	".":          "app cluster/status node server/adminport server/dumpfile server/metrics recovery/backup",
	"vegadbtest": ". node",
	"vegadbotel": ". server/otlp",
	"client/...": "client cluster/ring changelog nodeclient retry",
	"nodeclient": "cluster/ring retry",
	"retry":      "",

	// The package that wires together the components of a node.
	"app": "auth request client cluster/... command engine node/... script server/... storage/... memscan " +
		"nodeclient recovery/archive recovery/backup recovery/metadata recovery/undo types",

	// Front ends, which access the data through a request.Backend.
	"server": "auth request server/metrics server/native server/bus server/netloop server/pubsub server/redis " +
		"server/session",

	"server/...":       "command/...",
	"server/local":     "node/catalog node/peers cluster/ring storage/store cluster/nodeapi node/copies/... node/snapshots node/memory node/reporting node node/partition",
	"server/netloop":   "",
	"server/metrics":   "command/...",
	"server/otlp":      "server/metrics",
	"server/top":       "auth server/metrics",
	"server/bus":       "",
	"server/pubsub":    "cluster/ring command/... auth request server/bus storage/store",
	"server/session":   belowSessions + "server/dumpfile server/netloop",
	"server/redis":     belowSessions + "server/dumpfile server/session server/redis/...",
	"server/native":    belowSessions + "server/session request/...",
	"server/proxy":     "auth request/... retry script nodeclient server/proxy/... storage/store cluster/ring command/...",
	"server/adminport": "cluster/status server auth server/metrics",
	"server/console":   "auth request server/... cluster/status command/... types",

	"server/proxy/pipeline": "cluster/ring command request request/forward retry",
	"server/dumpfile":       "cluster/nodeapi",
	"server/redis/clients":  "command request server/metrics server/pubsub server/session storage/store",
	"server/redis/hotkeys":  "cluster/ring request server/metrics",

	// The layers that turn a request into a log entry. Data types must not import each other.
	"auth/...":    "command",
	"request":     "auth cluster/ring command script storage/store",
	"request/...": "auth command request request/forward retry",
	"engine":      belowEngine + "engine/... storage/snapshot",
	"engine/...":  belowEngine + "engine/functions engine/inplace engine/migrate engine/remote engine/reserve",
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

	// The search engine is a leaf. It does not depend on Raft, partitions, sessions or the store.
	"search/...": "search/...",

	// Replication and storage.
	"node":         "node/... cluster/... command changelog/... storage/...",
	"node/sweeper": "cluster/statemachine command node/partition node/standby storage/store",
	"node/partition": "cluster/crosspartition cluster/meta cluster/nodeapi cluster/raftgroup " +
		"cluster/reconfig cluster/ring cluster/statemachine cluster/txn changelog command " +
		"node/memory node/peers node/recorder node/sideload node/split/fork node/standby storage/...",
	"node/...": "cluster/raftgroup cluster/statemachine cluster/ring cluster/txn command changelog/... storage/...",

	"node/memory": "cluster/meta cluster/raftgroup cluster/ring cluster/statemachine command node/peers " +
		"storage/store storage/wal",
	"node/split": "cluster/meta cluster/raftgroup cluster/ring cluster/statemachine command node/memory " +
		"node/partition node/peers node/split/fork storage/snapshot storage/store",
	"node/transactions": "cluster/coordinator cluster/exchange cluster/ring cluster/txn command " +
		"node/partition node/peers node/traffic",
	"node/split/fork": "cluster/ring cluster/statemachine command storage/store",
	"node/reporting":  "changelog cluster/... command node/... storage/wal",
	"node/traffic": "cluster/coordinator cluster/crosspartition cluster/meta cluster/ring node/memory " +
		"node/metagroup node/partition node/peers node/room node/split/fork storage/snapshot storage/store",
	"node/room": "cluster/meta cluster/ring node/memory node/metagroup node/partition node/peers",

	"node/snapshots": "cluster/... changelog command node/datadir node/memory node/metagroup node/partition " +
		"node/peers node/recorder node/sideload storage/...",
	"node/copies/...": "cluster/... changelog command node/datadir node/memory node/metagroup node/partition " +
		"node/peers node/recorder node/snapshots node/standby storage/...",
	"node/salvage": "changelog cluster/meta cluster/ring cluster/txn command",
	"node/standby": "cluster/meta cluster/statemachine",

	"node/members":  "cluster/... node/datadir node/metagroup node/partition node/peers node/room storage/wal",
	"node/catalog":  "cluster/meta command node/datadir node/metagroup node/partition node/peers node/standby",
	"node/admin":    "cluster/... node/catalog node/members node/metagroup node/peers node/verifier",
	"node/verifier": "cluster/meta cluster/ring command node/metagroup node/partition node/peers storage/...",
	"node/replicas": "cluster/... command node/datadir node/metagroup node/partition node/peers node/sideload " +
		"node/split/fork storage/...",
	"node/metagroup": "cluster/... command",
	"node/peers":     "cluster/... node/datadir node/metagroup",

	"cluster/...":         "cluster/ring",
	"cluster/status":      "cluster/fitness cluster/ring",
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
	"base/...":       "base/database base/footprint base/invariants base/mutant base/panics base/syserr base/textfile base/timeutil base/vfs",
	"base/certs/...": "base/certs base/pemfile base/textfile base/timeutil base/vfs",
	"base/testnet":   "base/network",

	// Code that both the servers and vega-client run. It reaches a cluster through package client.
	"recovery/...":      "recovery/... client nodeclient cluster/ring command changelog/... storage/snapshot storage/store types",
	"recovery/metadata": "client search/definitions",
	"memscan":           "client nodeclient types",

	// The subcommands of vega-client.
	"tools/...":     belowTools,
	"tools/putback": belowTools + "search/definitions",
	"tools/lead":    belowTools + "auth",
	"tools/standby": belowTools + "auth",
	"tools/survey":  belowTools + "command/syntax",

	// The course. Its own tests check the dependencies between its steps.
	"learn/...": "learn/... cluster/raftgroup cluster/ring cluster/transport storage/wal",

	"learn/15-tradeoffs": "learn/... . app cluster/status node testkit/simnet",
	"learn/killtest":     "learn/... testkit/... tools/lincheck",

	"learn/19-transactions/grader": "learn/... tools/lincheck tools/listappend",

	// Test support and build helpers.
	"testkit/enginetest/harness": testedProduct + "testkit/... engine/... request server/...",

	"testkit/...":          testedProduct + "testkit/... vegadbtest",
	"testkit/enginetest":   testedProduct + "testkit/... auth engine/dataset request script",
	"testkit/faultyserver": ". cli/servercmd command types node testkit/faultfs",
	"sim/...":              testedProduct + "engine/search testkit/... sim/...",
	"lab/...":              testedProduct + "testkit/... sim/... lab/...",
	"examples/...":         "client/...",
	"test/...":             "",
	"scripts/...":          "",
	"packaging/...":        "",
}

// testedProduct lists the production packages that test support code may import.
const testedProduct = ". app client/... cluster/... command/... changelog/... node/... storage/... " +
	"recovery/... tools/... types/... "

// belowEngine lists the packages that the engine and all of its execution strategies may import. A
// strategy must not import package engine itself.
const belowEngine = "engine/dataset engine/keyqueue auth cluster/coordinator cluster/crosspartition " +
	"cluster/exchange cluster/ring command cluster/statemachine node/copies/changes changelog/... node/standby node " +
	"node/partition request script storage/store storage/wal node/transactions cluster/meta node/catalog " +
	"node/memory node/peers node/traffic "

// belowTools lists the packages that all tools may import.
const belowTools = "tools/... recovery/... client cluster/ring cluster/status command changelog/... " +
	"nodeclient storage/snapshot storage/store types "

// belowSessions lists the packages that package session and both protocol front ends may import.
const belowSessions = "auth cluster/nodeapi cluster/ring command/... request script server/metrics " +
	"server/bus server/otlp server/proxy/... server/pubsub server/top storage/store "

const (
	// These are groups of standard library packages. The trailing spaces allow concatenation.
	sockets    = "net "
	diskFiles  = "os io/ioutil "
	randomness = "math/rand math/rand/v2 crypto/rand "
)

// mustNotImport maps patterns to the standard library packages that the matching packages must not
// import. The matching packages receive clocks, randomness, files and sockets through constructors
// and arguments instead, so that tests and the simulator can control them. Test files are exempt.
var mustNotImport = map[string]string{
	"command types/... script/... cluster/raftgroup cluster/statemachine": sockets + diskFiles + randomness,
	"protocol/resp protocol/wire":                                         sockets + diskFiles + randomness,
	"cluster/reconfig cluster/fitness":                                    sockets + diskFiles + randomness + "sync",
	"cluster/relay":                                                       sockets + diskFiles + randomness + "time sync",
	"cluster/meta cluster/ring cluster/txn changelog/...":                 sockets + diskFiles + randomness + "time",
	"search/...":                   sockets + diskFiles + randomness,
	"retry":                        sockets + diskFiles + randomness + "sync context",
	"storage/snapshot storage/wal": sockets + "math/rand",
}

// noDirectFiles lists the packages that must access all files through package vfs, so that tests
// can simulate crashes and full disks. They may import os for its error values, but must not call
// any function that opens or modifies files.
const noDirectFiles = "cluster/raftgroup cluster/statemachine command engine/... node node/copies/... node/partition " +
	"node/recorder node/snapshots auth storage/... recovery/archive recovery/backup types/..."

// fileCalls lists the functions in package os that the packages in noDirectFiles must not call.
const fileCalls = "Create CreateTemp Mkdir MkdirAll MkdirTemp Open OpenFile ReadDir ReadFile Remove RemoveAll Rename " +
	"Stat Truncate WriteFile Link Symlink"
