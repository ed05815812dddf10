package auth

import (
	"slices"
	"strings"
)

// ACL rules may name commands and categories that exist in Redis 8.8 or Valkey 9.1 but not in
// VegaDB. Such rules are accepted and have no effect, so that ACL files written for those servers
// can be loaded. Any other unknown name is an error, because it could be a typo in a rule that was
// meant to forbid something. The list also has vega|as, which stored users and ACL files of releases up
// to 0.5.0 may name.

const absentNames = `
	@array @cms @cuckoo @tdigest @timeseries @topk @vectorset debug failover pfdebug pfselftest
	psync replconf replicaof slaveof sync trimslots arcount ardel ardelrange arget
	argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan arseek
	arset vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim
	latency|graph memory|malloc-stats module|load module|loadex module|unload cluster|addslots
	cluster|addslotsrange cluster|bumpepoch cluster|cancelslotmigrations cluster|count-failure-reports
	cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslot cluster|flushslots
	cluster|forget cluster|getslotmigrations cluster|meet cluster|migrateslots cluster|migration
	cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot
	cluster|syncslots vega|as`

// absentModules lists the command prefixes of the modules bundled with Redis 8.
const absentModules = "_ft cf cms ft search tdigest timeseries topk ts"

// IsAbsent reports whether name is a Redis command or category that VegaDB does not implement. The
// name must be in lowercase. It may include a first argument, as in "debug|sleep".
func IsAbsent(name string) bool {
	names := strings.Fields(absentNames)
	container, _, _ := strings.Cut(name, "|")
	module, _, inModule := strings.Cut(name, ".")
	// A subcommand of an absent command is absent too. Categories, which begin with "@", have no
	// subcommands.
	hasAbsentContainer := slices.Contains(names, container) && name[0] != '@'
	// Module commands are named module.command, as in "ts.add".
	inAbsentModule := inModule && slices.Contains(strings.Fields(absentModules), module)
	return slices.Contains(names, name) || hasAbsentContainer || inAbsentModule
}
