package schema

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Arguments reads the arguments of a command from left to right. It keeps the first error, so the
// caller checks Err only once, at the end. After an error, no arguments are left.
type Arguments struct {
	Unread []string
	Err    error
}

// More reports whether arguments are left.
func (a *Arguments) More() bool { return len(a.Unread) > 0 }

// Fail records err, unless there is an error already.
func (a *Arguments) Fail(err error) {
	if a.Err == nil {
		a.Err = err
	}
	a.Unread = nil
}

// Failf records an error with the code ERR.
func (a *Arguments) Failf(format string, args ...any) { a.Fail(resp.Errf(format, args...)) }

// Accept skips the next argument if it is the keyword, in any case.
func (a *Arguments) Accept(keyword string) bool {
	found := a.More() && strings.EqualFold(a.Unread[0], keyword)
	if found {
		a.Unread = a.Unread[1:]
	}
	return found
}

// Next returns the next argument. Like the methods below, it names option in its error.
func (a *Arguments) Next(option string) string {
	if !a.More() {
		a.Failf("missing argument for %s", option)
		return ""
	}
	next := a.Unread[0]
	a.Unread = a.Unread[1:]
	return next
}

// Keyword returns the next argument in upper case.
func (a *Arguments) Keyword(option string) string { return strings.ToUpper(a.Next(option)) }

// Int returns the next argument, which must be an integer from low to high.
func (a *Arguments) Int(option string, low, high int) int {
	n, ok := resp.ParseInt([]byte(a.Next(option)))
	if !ok || n < int64(low) || n > int64(high) {
		a.Failf("%s needs an integer from %d to %d", option, low, high)
		return low
	}
	return int(n)
}

// Float returns the next argument, which must be a number from low to high.
func (a *Arguments) Float(option string, low, high float64) float64 {
	v, ok := resp.ParseDouble([]byte(a.Next(option)))
	if !ok || v < low || v > high {
		a.Failf("%s needs a number from %g to %g", option, low, high)
	}
	return v
}

// Strings reads a count, and returns that many arguments. Unless it fails, the result is not nil.
func (a *Arguments) Strings(option string) []string {
	n := a.Int("the count of "+option, 0, max(0, len(a.Unread)-1))
	list := a.Unread[:n]
	a.Unread = a.Unread[n:]
	return list
}
