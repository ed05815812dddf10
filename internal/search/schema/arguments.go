package schema

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Arguments reads a command's arguments from left to right. It records the first error and discards
// the remaining arguments, so the caller only needs to check Err once, at the end.
type Arguments struct {
	Unread []string
	Err    error
}

// More reports whether there are unread arguments.
func (a *Arguments) More() bool { return len(a.Unread) > 0 }

// Fail records err, unless an error has already been recorded, and discards the unread arguments.
func (a *Arguments) Fail(err error) {
	if a.Err == nil {
		a.Err = err
	}
	a.Unread = nil
}

// Failf is like Fail, but formats an error with the code ERR.
func (a *Arguments) Failf(format string, args ...any) { a.Fail(resp.Errf(format, args...)) }

// FailAtLimit is like Failf, for arguments that are out of range or exceed one of the limits in
// docs/limits.md.
func (a *Arguments) FailAtLimit(format string, args ...any) {
	a.Failf(format+"; nothing was executed", args...)
}

// Accept consumes the next argument if it equals keyword, ignoring case, and reports whether it
// did.
func (a *Arguments) Accept(keyword string) bool {
	found := a.More() && strings.EqualFold(a.Unread[0], keyword)
	if found {
		a.Unread = a.Unread[1:]
	}
	return found
}

// Next consumes and returns the next argument. Here and in the methods below, option is the name to
// use in error messages.
func (a *Arguments) Next(option string) string {
	if !a.More() {
		a.Failf("missing argument for %s", option)
		return ""
	}
	next := a.Unread[0]
	a.Unread = a.Unread[1:]
	return next
}

// Keyword returns the next argument, converted to uppercase.
func (a *Arguments) Keyword(option string) string { return strings.ToUpper(a.Next(option)) }

// Int returns the next argument, which must be an integer between low and high, inclusive.
func (a *Arguments) Int(option string, low, high int) int {
	n, ok := resp.ParseInt([]byte(a.Next(option)))
	if !ok || n < int64(low) || n > int64(high) {
		a.FailAtLimit("%s needs an integer from %d to %d", option, low, high)
		return low
	}
	return int(n)
}

// Float returns the next argument, which must be a number between low and high, inclusive.
func (a *Arguments) Float(option string, low, high float64) float64 {
	v, ok := resp.ParseDouble([]byte(a.Next(option)))
	if !ok || v < low || v > high {
		a.Failf("%s needs a number from %g to %g", option, low, high)
	}
	return v
}

// Strings reads a count and returns that many arguments. On success the result is non-nil, even if
// the count is zero.
func (a *Arguments) Strings(option string) []string {
	n := a.Int("the count of "+option, 0, max(0, len(a.Unread)-1))
	list := a.Unread[:n]
	a.Unread = a.Unread[n:]
	return list
}
