package definitions

import (
	"bytes"
	"sync/atomic"
)

// An Editor changes encoded definitions. It remembers its latest result in decoded form, so that a series
// of changes does not decode and parse the earlier ones again and again. The zero value is ready to use,
// and it is safe for concurrent use.
type Editor struct {
	latest atomic.Pointer[draft] // nil while a change is using it
}

// A draft is a Set together with its encoding.
type draft struct {
	set   Set
	value []byte
}

// Change applies a command to the definitions in value, like Set.Change, and returns their new encoding.
// The caller must not modify the result.
func (e *Editor) Change(value []byte, command string, args []string, check Check) ([]byte, error) {
	d := e.latest.Swap(nil)
	if d == nil || !bytes.Equal(d.value, value) {
		set, err := Decode(value)
		if err != nil {
			return nil, err
		}
		d = &draft{set: set}
	}
	if err := d.set.Change(command, args, check); err != nil {
		return nil, err
	}
	value = d.set.Encode()
	d.value = value
	e.latest.Store(d)
	return value, nil
}
