package survey

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/types"
)

// This file checks whether the commands of an existing Redis server will work after a migration to
// VegaDB. Each finding goes into one section of the report: reportMissing for what will not work,
// reportDiffers for what needs attention, and reportWorks for the rest.

// commandDifferences describes the commands that VegaDB supports, but with a difference that some
// applications will notice. Each text completes a sentence that starts with the command's name. See
// docs/redis-compatibility.md for details.
var commandDifferences = map[string]string{
	"wait":            "counts the followers of the partitions that the connection has written to",
	"waitaof":         "counts the followers of the partitions that the connection has written to",
	"fcall":           "resets the local variables of its library after each call",
	"fcall_ro":        "resets the local variables of its library after each call",
	"object|idletime": "starts at 0 after a restart or failover; in a cluster, it fails unless idle-time is on",
	"object|freq":     "returns an error: use HOTKEYS to find hot keys",
	"monitor":         "shows the commands of one node",
	"client|pause":    "pauses the Redis clients of all nodes and routers, but no native clients",
	"slowlog|get":     "shows values only if slowlog-log-slower-than is below 100000",
	"swapdb":          "is rejected in transactions, in scripts and on the Redis Cluster port",
}

// checkRenamed reports commands that the migration depends on and that rename-command has renamed
// or disabled. A migration has two steps: "vega-client follow" replicates from the Redis server,
// and the switch-over then moves the writes to VegaDB. COMMAND INFO returns null for a name that
// the server does not know.
func (s *survey) checkRenamed() error {
	if s.info["vegadb_version"] != "" {
		return nil // VegaDB does not rename commands, and is followed without PSYNC
	}
	const skipped, needed = "follow cannot replay it under another name, and the switch-over is rejected " +
		"once it has been used",
		"follow or the switch-over needs it"
	for _, c := range [][2]string{{"flushall", skipped}, {"flushdb", skipped}, {"swapdb", skipped}, {"config",
		needed}, {"client", needed}, {"dump", needed}, {"psync", "the server cannot be followed, so load its snapshot (docs/migrate.md)"}} {
		reply, err := s.c.Do("COMMAND", "INFO", c[0])
		if err != nil {
			return fmt.Errorf("renamed commands (%w)", err)
		}
		if len(reply.Elements) == 1 && reply.Elements[0].Null {
			s.reportMissing("%s is renamed or disabled in the old server: %s", strings.ToUpper(c[0]), c[1])
		}
	}
	return nil
}

// adminCommands lists commands that are used only by administrators and replicas, not by
// applications.
var adminCommands = []string{
	"psync", "sync", "replconf", "replicaof", "slaveof", "bgrewriteaof", "debug",
	"failover", "module", "lolwut", "pfselftest", "pfdebug", "restore-asking", "migrate",
}

// checkCommands checks the commands that the Redis server has executed since startup, according to
// INFO commandstats, against VegaDB's command table. It returns the names of the ones that VegaDB
// supports.
func (s *survey) checkCommands() (used []string) {
	compatible := 0
	for _, name := range slices.Sorted(maps.Keys(s.info)) {
		// An entry looks like "cmdstat_client|pause" with the value "calls=3,usec=...".
		value := s.info[name]
		name, ok := strings.CutPrefix(name, "cmdstat_")
		if !ok {
			continue
		}
		calls, _, _ := strings.Cut(strings.TrimPrefix(value, "calls="), ",")
		if n, _ := strconv.Atoi(calls); n == 0 {
			continue
		}
		parent, sub, _ := strings.Cut(name, "|")
		spec := types.Table().Lookup([]byte(parent))
		supported := spec != nil && (sub == "" || spec.Sub([]byte(sub)) != nil)
		if supported {
			used = append(used, name)
		}
		switch text := commandDifferences[name]; {
		// Applications do not depend on these commands, so their absence is not reported.
		case !supported && slices.Contains(adminCommands, parent):
		case !supported:
			s.reportMissing("%s, which was called %s times",
				displayName(name), calls)
		case text != "":
			s.reportDiffers("%s %s", displayName(name), text)
		default:
			compatible++
		}
	}
	s.reportWorks("%d of the commands used since startup", compatible)
	return used
}

// displayName turns "client|pause" into "CLIENT PAUSE".
func displayName(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "|", " ")) }
