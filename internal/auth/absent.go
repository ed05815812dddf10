package auth

import (
	"slices"
	"strings"
)

// Rules may name the commands and categories of Redis 8.8 and Valkey 9.1 that VegaDB lacks. Such a rule
// has no effect, so that their ACL files load. Any other unknown name is an error: it may be a typo in a
// rule that was meant to forbid something.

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
	cluster|syncslots`

// absentModules are what the commands of the modules in Redis 8 begin with.
const absentModules = "_ft cf cms ft search tdigest timeseries topk ts"

// IsAbsent reports whether a name in lower case is a command or category of Redis that VegaDB lacks, or such a
// command with a first argument. Example: debug|sleep.
func IsAbsent(name string) bool {
	names := strings.Fields(absentNames)
	container, _, _ := strings.Cut(name, "|")
	module, _, inModule := strings.Cut(name, ".")
	hasAbsentContainer := slices.Contains(names, container) && name[0] != '@'
	inAbsentModule := inModule && slices.Contains(strings.Fields(absentModules), module)
	return slices.Contains(names, name) || hasAbsentContainer || inAbsentModule
}
