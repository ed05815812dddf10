package dataset

import (
	"crypto/sha1"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
)

// NameOf returns a short, human-readable name for a request, for use in statistics. A script is
// identified by the first digits of its SHA-1 digest, so that EVAL and EVALSHA of the same script
// have the same name:
//
//	get k                    GET
//	MULTI ... EXEC           transaction
//	FCALL checkout 0         function checkout
//	EVALSHA e0e1f9fabf... 0  script e0e1f9fa
func NameOf(r *request.Request) string {
	const digits = 8
	if r.Form != request.Single || len(r.Commands) == 0 {
		return "transaction"
	}
	c := r.Commands[0]
	switch {
	case !c.Spec.IsScript():
		return strings.ToUpper(c.Spec.FullName())
	case c.Spec.Has(command.CallsFunction):
		return fmt.Sprintf("function %.64s", c.Args[1])
	case c.Spec.Has(command.ScriptByDigest):
		return "script " + strings.ToLower(string(c.Args[1][:min(len(c.Args[1]), digits)]))
	}
	// Args[1] is the script's source, as in EVAL. Each byte of its digest prints as two hex digits.
	sum := sha1.Sum(c.Args[1])
	return fmt.Sprintf("script %x", sum[:digits/2])
}
