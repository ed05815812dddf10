package command

import "strings"

// missing are the commands of Redis that VegaDB does not have, by the reason that their error
// names. A command that is added to the table leaves this list.
var missing = [...]struct{ reason, names string }{
	{"VegaDB does not have this command",
		"debug failover pfdebug pfselftest psync replconf replicaof slaveof restore-asking sync"},
}

// reasonMissing says why VegaDB does not have a command of Redis; "" for what Redis does not have either.
func reasonMissing(name []byte) string {
	lower := strings.ToLower(string(name))
	for _, m := range missing {
		for known := range strings.FieldsSeq(m.names) {
			if known == lower {
				return m.reason
			}
		}
	}
	return ""
}
