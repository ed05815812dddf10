package panics

import (
	"errors"
	"fmt"
	"runtime"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// Catch stops a panic, if there is one, and calls handle with a description that includes the stack.
// It must be deferred directly. Unless there is a panic, it does not allocate.
func Catch(handle func(cause error)) { Report(recover(), handle) }

// Report is like Catch, for a deferred function that calls recover itself and passes its result. A
// hot path uses it to skip recover when it has returned normally.
func Report(value any, handle func(cause error)) {
	if value != nil {
		handle(describe(value))
	}
}

// describe must be called by Report while the stack still contains the functions that panicked.
func describe(value any) error {
	var text strings.Builder
	// Builds with assertions hold only test data, and an assertion is useless without its message.
	_, isText := value.(string)
	if _, isRuntime := value.(runtime.Error); isRuntime || (isText && invariants.Enabled) {
		fmt.Fprint(&text, value)
	} else {
		fmt.Fprintf(&text, "panic with a value of type %T", value)
	}
	const ownFrames = 4 // runtime.Callers, describe, Report and the deferred function
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(ownFrames, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		fmt.Fprintf(&text, "\n%s (%s:%d)", frame.Function, frame.File, frame.Line)
	}
	return errors.New(text.String())
}
