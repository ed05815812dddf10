package follow

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// simplify rewrites a command from the replication stream of the Redis server being migrated (the
// source), before it is replayed in VegaDB. The source has already decided the command's effect,
// but VegaDB receives it as an ordinary client request, and would evaluate its conditions again or
// reject syntax that is valid only for replicas. For example:
//
//	SET k new IFEQ old     becomes  SET k new
//	FUNCTION LOAD code     becomes  FUNCTION LOAD REPLACE code
func (r *request) simplify() {
	switch {
	case r.is("set"):
		r.dropCondition()
	case r.is("xadd", "xtrim"):
		r.adaptStreamOptions()
	case r.is("function") && len(r.args) == 3 && resp.EqualFold(r.args[1], "load"):
		r.replace(r.args[0], r.args[1], []byte("REPLACE"), r.args[2])
	}
}

// replace sets both the command's arguments and the encoded form that is sent to VegaDB.
func (r *request) replace(args ...[]byte) {
	r.args = args
	r.raw = resp.AppendCommand(nil, args)
}

// drop removes n arguments, starting at index i.
func (r *request) drop(i, n int) {
	r.replace(slices.Concat(r.args[:i], r.args[min(i+n, len(r.args)):])...)
}

// dropCondition removes the comparison from a conditional SET. The source replicates the command
// only if the comparison succeeded.
func (r *request) dropCondition() {
	for i := 3; i+1 < len(r.args); i++ {
		for _, name := range [...]string{"ifeq", "ifne", "ifdeq", "ifdne"} {
			if resp.EqualFold(r.args[i], name) {
				r.drop(i, 2)
				return
			}
		}
	}
}

// adaptStreamOptions rewrites XADD and XTRIM for replay. It handles three cases:
//
//   - Servers replicate "MAXLEN ~ 5 LIMIT 10" as "MAXLEN = 7 LIMIT 10", where 7 is the resulting
//     length. Replicas ignore the limit in that form, but it is an error when sent by a client, so
//     LIMIT is removed.
//   - IDMP and IDMPAUTO make XADD idempotent. The replicated command carries the entry ID that the
//     source chose, which VegaDB accepts together with these options only if FORCE is added. Redis
//     8.8 also replicates an XADD that it skipped as a duplicate. That is the only case in which
//     the ID is still *, and the command is replaced with a PING.
//   - For MINID combined with ACKED or DELREF, Redis 8.8 may replicate the wrong ID. Setting
//     r.inexact causes the key to be copied from the source instead of replaying the command.
func (r *request) adaptStreamOptions() {
	var byID, references, idempotent bool
	for i := 2; i < len(r.args); i++ {
		option := strings.ToLower(string(r.args[i]))
		switch option {
		case "nomkstream", "keepref":
		case "delref", "acked":
			references = true
		case "maxlen", "minid":
			i++
			if i < len(r.args) && string(r.args[i]) == "=" {
				byID = option == "minid"
				i++
			}
		case "limit":
			r.drop(i, 2)
			i--
		case "idmpauto":
			idempotent = true
			i++
		case "idmp":
			idempotent = true
			i += 2
		default: // the entry ID, followed by the fields
			if idempotent && option == "*" {
				r.replace([]byte("PING"))
			} else if idempotent {
				r.replace(slices.Concat(r.args[:i], [][]byte{[]byte("FORCE")}, r.args[i:])...)
			}
			return
		}
		r.inexact = byID && references
	}
}
