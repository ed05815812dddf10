package json

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Errors whose texts match Redis. FPHA is the option of JSON.SET that selects a floating-point
// format for arrays of numbers.
var (
	errNoKey      = resp.Err("could not perform this operation on a key that doesn't exist")
	errNoPath     = resp.Err("Path does not exist")
	errNotAtRoot  = resp.Err("new objects must be created at the root")
	errNotStatic  = resp.Err("wrong static path")
	errIndexRange = resp.Err("array index out of range")
	errInsertAt   = resp.Err("index out of bounds")
	errTooDeep    = resp.Err("recursion limit exceeded")
	errOverflow   = resp.Err("numeric overflow")
	errNotANumber = resp.Err("result is not a number")
	errBadNumber  = resp.Err("bad input number")
	errFloatType  = resp.Err("invalid FPHA type")
	errFloatRange = resp.Err("value out of range for the FPHA type")
)

// Errors for limits that are specific to VegaDB.
var (
	errTooLarge    = command.ErrDocumentTooLarge
	errLongPath    = resp.Err("the path is longer than 64 KiB")
	errManyMatches = resp.Err("the path selects the same values too often")
	errLongPattern = resp.Err("the regular expression is too large")
	errFormat      = resp.Err("FORMAT is not supported, except as STRING or JSON in JSON.GET and JSON.SET")
)

// These texts complete the errors for the limits in docs/limits.md. See budget.exceed.
const (
	notExecuted  = "; the command was not executed"
	depthLimit   = ": JSON can be nested 127 levels deep" + notExecuted
	nestingLimit = ": filters can be nested 32 levels deep" + notExecuted
	patternLimit = ": the limit is 4 KiB and 10000 states" + notExecuted
)

// errNoSuch returns the error for a legacy path (one that does not start with $) that does not
// match any value of type t. The texts match Redis exactly, including its grammar.
func errNoSuch(t ValueType) *resp.Error {
	what := [...]string{
		Boolean: "not a bool", Number: "does not contains a number",
		String: "not a string", Array: "not an array", Object: "not an object",
	}
	return resp.Err(errNoPath.Text + " or " + what[t])
}

// errExpected returns the error for a path that matches a value whose type is not t.
func errExpected(t ValueType) *resp.Error {
	return resp.Errorf("WRONGTYPE", "wrong type of path value - expected %v", t)
}
