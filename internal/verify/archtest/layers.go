package archtest

// module is the import path of the repository's root.
const module = "github.com/prakashpandey/vegadb"

// layers lists the packages from top to bottom. A package may import packages from lower layers. From its
// own layer it may import only those in siblings.
//
// Paths are relative to the module; "." is package vegadb itself.
var layers = [][]string{
	{"cmd/server", "cmd/client", "cmd/router", "cmd/vega-server", "cmd/vega-client", "cmd/vega-router"},
	{"cmd/server/servercmd", "vegadbtest"},
	{"."},
	{"internal/server", "internal/server/admin"},
	{"internal/node"},
	{"internal/node/datadir", "internal/cluster/transport", "internal/cluster/reconfig", "internal/cluster/raftloop", "internal/node/sideload"},
	{"internal/cluster/replica", "internal/cluster/meta", "internal/storage/wal", "internal/storage/snapshot"},
	{"internal/command"},
	{"internal/storage/store", "internal/storage/hyperloglog", "internal/cluster/ring", "internal/protocol/wire", "internal/protocol/resp", "internal/protocol/rdb"},
	{"internal/base/vfs", "internal/base/network", "internal/base/scheduler", "internal/base/budget", "internal/base/watchdog", "internal/base/invariants", "internal/base/mutant", "internal/base/database", "internal/base/geohash", "internal/node/monoclock"},
}

// aside lists the packages outside the layers, with all packages of this module that they may import: the
// Go client, the command-line tool, and small packages that many others use.
var aside = map[string][]string{
	// Code for clients that a node and a router share.
	"internal/server/pubsub": {"internal/command"},
	"internal/base/config":   {"internal/base/vfs", "internal/base/invariants", "internal/base/database"},
	"internal/server/otlp":   {},
	"internal/server/auth":   {"internal/base/vfs", "internal/base/invariants", "internal/base/database"},
	"client":                 {"internal/retry", "internal/protocol/wire", "internal/cluster/ring", "internal/base/mutant", "internal/base/network"},
	"client/recipes":         {"client"},

	// Queues of requests that wait for keys.
	"internal/server/keyqueue": {"internal/storage/store"},

	// The retry policy of the Go client. The simulated clients use it too.
	"internal/retry": {"internal/protocol/wire", "internal/base/mutant"},
	"cmd/client/cli": {"client", "internal/cluster/status", "internal/tools/checker", "internal/tools/history", "internal/tools/loader", "internal/tools/follow", "internal/tools/lead", "internal/tools/survey", "internal/tools/redis", "internal/tools/workload", "internal/tools/backup", "internal/protocol/wire", "internal/protocol/resp", "internal/base/vfs",
		"internal/base/config", "internal/base/version", "internal/base/licenses"},
	"internal/tools/authority": {},
	"internal/tools/backup": {"client", "internal/protocol/rdb", "internal/protocol/resp", "internal/command",
		"internal/protocol/wire", "internal/storage/snapshot", "internal/storage/store", "internal/base/vfs",
		"internal/base/mutant"},
	"internal/tools/loader": {"client", "internal/protocol/resp", "internal/protocol/rdb", "internal/base/database"},
	// A Redis or Valkey as the source of data.
	"internal/tools/redis": {"internal/protocol/resp"},
	"internal/tools/follow": {"client", "internal/base/vfs", "internal/tools/redis", "internal/tools/loader",
		"internal/command", "internal/protocol/rdb", "internal/protocol/resp", "internal/base/database",
		"internal/cluster/ring"},
	"internal/tools/survey": {"internal/tools/redis", "internal/protocol/wire", "internal/protocol/rdb",
		"internal/command", "internal/protocol/resp", "internal/storage/store", "internal/base/database"},
	"internal/tools/lead":     {"client", "internal/tools/loader", "internal/protocol/rdb", "internal/protocol/resp", "internal/base/database"},
	"internal/tools/workload": {"client", "internal/protocol/resp", "internal/cluster/status"},
	// The status of a cluster for people.
	"internal/cluster/status": {"internal/protocol/wire"},
	"internal/base/certs":     {},
	"internal/base/version":   {},
	"internal/base/theme":     {},
	"internal/base/licenses":  {},
	// Runs Redis's scripts; commands are a function that its user passes.
	"internal/script": {"internal/protocol/resp"},
	// A disk and a clock with injected faults; only a build tag includes it in a server.
	"internal/verify/faultfs": {"internal/base/vfs"},
	// The front end's way to the data of other nodes.
	"internal/server/remote": {"client", "internal/base/database", "internal/command", "internal/cluster/ring", "internal/protocol/resp", "internal/protocol/wire"},
	"internal/server/router": {"client", "internal/server", "internal/server/remote", "internal/server/admin", "internal/server/auth",
		"internal/base/certs", "internal/base/config", "internal/base/vfs"},
	// The operators' page of a node.
	"internal/server/console": {"internal/base/database", "internal/server", "internal/server/admin", "internal/server/auth", "internal/base/config", "internal/base/theme", "internal/cluster/status", "internal/protocol/resp", "internal/protocol/wire", "internal/command"},
	"cmd/router/routercmd":    {"internal/server/router", "cmd/internal/commandline", "internal/base/config", "internal/base/version"},
	// Code that the command lines of server and router share.
	"cmd/internal/commandline": {"internal/base/config", "internal/base/version", "internal/base/licenses"},
	"internal/verify/archtest": {},
	"internal/tools/history":   {},
	"internal/tools/checker":   {"client", "internal/tools/history"},
	// Tests of the built server, which act as a client.
	// A real Redis, and generated commands for it and for VegaDB.
	"internal/verify/realredis": {},
	// Builds programs whose runs repeat exactly.
	"internal/verify/seeded":       {},
	"internal/verify/differential": {},
	"internal/verify/simnet":       {"internal/base/network"},
	// Whole clusters of the product's own nodes and clients.
	"internal/verify/world": {".", "client", "internal/cluster/raftloop", "internal/node", "internal/base/mutant", "internal/cluster/status", "internal/cluster/transport", "internal/protocol/wire", "internal/storage/snapshot", "internal/storage/wal",
		"internal/cluster/replica", "internal/command", "internal/storage/store", "internal/base/vfs", "internal/cluster/ring", "internal/tools/checker", "internal/tools/history", "internal/tools/backup", "internal/tools/loader", "internal/verify/seeded", "internal/verify/simnet"},
	"internal/verify/world/runner": {"internal/verify/world", "internal/verify/seeded"},
	"internal/verify/world/cmd":    {"internal/verify/world", "internal/verify/world/runner", "internal/base/mutant"},
	"internal/verify/world/run":    {"internal/verify/world"},
	"internal/verify/clustertest":  {"client", "internal/tools/checker", "internal/tools/history", "internal/cluster/ring", "internal/protocol/wire", "internal/base/invariants", "internal/verify/faultfs"},
	"test":                         {},
	"test/operations":              {},
	"test/valkey":                  {},
	// The laboratory tells what simulated clusters do. Its page is files; only the runner, a program of its own, has the simulator in it.
	"internal/verify/lab":             {"internal/verify/world", "internal/tools/history", "internal/cluster/replica", "internal/cluster/ring", "internal/protocol/wire"},
	"internal/verify/lab/experiments": {"internal/verify/lab", "internal/verify/world", "internal/tools/history"},
	"internal/verify/lab/labtest":     {"internal/verify/lab", "internal/verify/seeded"},
	"internal/verify/lab/runner":      {"internal/verify/lab", "internal/verify/world"},
	"internal/verify/lab/site":        {"internal/base/theme", "internal/verify/lab", "internal/verify/lab/experiments", "internal/verify/seeded"},
	"cmd/lab":                         {"internal/verify/lab/site"},
	// Runs the simulator and the tests of other packages with known bugs.
	"internal/verify/mutants": {"internal/verify/world", "internal/verify/world/runner", "internal/base/mutant"},
	"scripts/corpus":          {},
	"scripts/licenses":        {},
	"scripts/release":         {"internal/base/version"},
	// Files for Prometheus and Grafana, with their tests.
	"packaging/monitoring": {},
}

// asideUsers lists which packages may import them, in addition to tests and those in aside.
var asideUsers = map[string][]string{
	"internal/server/otlp":     {".", "internal/server"},
	"internal/base/config":     {"cmd/server/servercmd", ".", "internal/server", "internal/server/admin"},
	"internal/server/auth":     {"cmd/server/servercmd", ".", "internal/server", "internal/server/admin"},
	"internal/base/certs":      {"."},
	"internal/base/version":    {"."},
	"internal/server/remote":   {".", "internal/server"},
	"internal/script":          {"internal/server"},
	"internal/base/licenses":   {},
	"internal/base/theme":      {"internal/server/admin"},
	"internal/cluster/status":  {"cmd/server/servercmd"},
	"internal/server/console":  {"."},
	"internal/server/pubsub":   {"internal/server"},
	"internal/server/keyqueue": {"internal/server"},
	"internal/server/router":   {},
	"cmd/router/routercmd":     {"cmd/router", "cmd/vega-router"},
	"cmd/internal/commandline": {"cmd/server/servercmd"},
	"client":                   {"cmd/client", ".", "vegadbtest"},
	"cmd/client/cli":           {"cmd/client", "cmd/vega-client"},
	"internal/tools/loader":    {"cmd/client", "cmd/vega-client"},
	"internal/tools/survey":    {"cmd/client", "cmd/vega-client"},
	"internal/tools/lead":      {"cmd/client", "cmd/vega-client"},
	"internal/tools/redis":     {"cmd/client", "cmd/vega-client"},
	"internal/tools/follow":    {"cmd/client", "cmd/vega-client"},
	"internal/tools/authority": {"cmd/server/servercmd"},
	"internal/tools/backup":    {"cmd/client", "cmd/vega-client", "."},
	"internal/tools/workload":  {"cmd/client", "cmd/vega-client"},
	"internal/verify/archtest": {},
	"internal/tools/history":   {},
	"internal/tools/checker":   {},
	"internal/retry":           {},

	"internal/verify/faultfs":         {"."},
	"internal/verify/simnet":          {},
	"internal/verify/world":           {},
	"internal/verify/world/run":       {},
	"internal/verify/world/runner":    {},
	"internal/verify/world/cmd":       {},
	"internal/verify/clustertest":     {},
	"internal/verify/realredis":       {},
	"internal/verify/seeded":          {},
	"internal/verify/differential":    {},
	"internal/verify/lab":             {},
	"internal/verify/lab/experiments": {},
	"internal/verify/lab/runner":      {},
	"internal/verify/lab/site":        {},
	"cmd/lab":                         {},
	"internal/verify/mutants":         {},
	"scripts/corpus":                  {},
	"scripts/licenses":                {},
	"scripts/release":                 {},
}

// siblings lists the allowed imports within one layer.
var siblings = map[string][]string{
	"internal/cluster/replica": {"internal/storage/wal"},     // a group appends records to the log
	"internal/server/admin":    {"internal/server"},          // the statistics show the server's counters
	"internal/protocol/resp":   {"internal/protocol/wire"},   // a RESP error has one of the shared status codes
	"internal/base/vfs":        {"internal/base/invariants"}, // assertions have no dependencies
	"internal/node/monoclock":  {"internal/base/mutant"},
}

// purity lists the packages that promise to have no clock, randomness, files or sockets; they receive these
// through constructors and arguments. Test files are not checked.
var purity = map[string][]string{
	"internal/cluster/replica":  {"os", "net", "math/rand", "math/rand/v2", "crypto/rand", "io/ioutil"},
	"internal/cluster/raftloop": {"os", "net", "math/rand", "math/rand/v2", "crypto/rand", "sync"},
	"internal/cluster/reconfig": {"os", "net", "math/rand", "math/rand/v2", "crypto/rand", "sync"},
	"internal/retry":            {"os", "net", "math/rand", "math/rand/v2", "crypto/rand", "sync", "context"},
	"internal/cluster/meta":     {"os", "net", "time", "math/rand", "math/rand/v2", "crypto/rand"},
	"internal/script":           {"os", "net", "math/rand", "math/rand/v2", "crypto/rand"},
	"internal/command":          {"os", "net", "math/rand", "math/rand/v2", "crypto/rand"},
	"internal/protocol/wire":    {"os", "net", "math/rand", "math/rand/v2"},
	"internal/protocol/resp":    {"os", "net", "math/rand", "math/rand/v2"},
	"internal/cluster/ring":     {"os", "net", "time", "math/rand", "math/rand/v2"},
	"internal/storage/snapshot": {"net", "math/rand"},
	"internal/storage/wal":      {"net", "math/rand"},
}

// noDirectFiles lists the packages that must access every file through vfs, so that tests can simulate
// crashes and full disks. They may import os for error values, but must not call functions that open or
// change files.
var noDirectFiles = []string{
	"internal/storage/wal", "internal/storage/snapshot", "internal/node", "internal/cluster/replica", "internal/storage/store", "internal/command",
	"internal/server/auth", "internal/tools/backup",
}

// fileCalls are the functions of package os that noDirectFiles may not call.
var fileCalls = map[string]bool{
	"Create": true, "CreateTemp": true, "Mkdir": true, "MkdirAll": true, "MkdirTemp": true, "Open": true,
	"OpenFile": true, "ReadDir": true, "ReadFile": true, "Remove": true, "RemoveAll": true, "Rename": true,
	"Stat": true, "Truncate": true, "WriteFile": true, "Link": true, "Symlink": true,
}
