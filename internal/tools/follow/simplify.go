package follow

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// simplify changes a logged command so that VegaDB repeats its effect, and does not decide again.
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

func (r *request) replace(args ...[]byte) {
	r.args = args
	r.raw = resp.AppendCommand(nil, args)
}

// drop removes n arguments, beginning with the index i.
func (r *request) drop(i, n int) {
	r.replace(slices.Concat(r.args[:i], r.args[min(i+n, len(r.args)):])...)
}

// dropCondition removes a comparison from SET. A server logs the command only if it was true.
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

// adaptStreamOptions removes LIMIT from XADD and XTRIM, adds FORCE to IDMP, and sets r.inexact.
//
// Servers log "MAXLEN ~ 5 LIMIT 10" as "MAXLEN = 7 LIMIT 10". Replicas ignore this limit, but a
// client may not send it. Redis 8.8 logs an XADD that IDMP has recognized as a repetition, too:
// only that one still has * as its ID.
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
		default: // the ID; fields follow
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
