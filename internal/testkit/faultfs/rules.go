//go:build unix

package faultfs

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Action is the fault that a rule injects into a matching operation.
type Action string

// The supported actions.
const (
	Fail  Action = "fail"  // return Rule.Errno
	Delay Action = "delay" // sleep for Rule.DelayMs, then proceed
	Kill  Action = "kill"  // kill the process with SIGKILL
)

// A Rule selects file system operations and specifies the fault to inject into them. It is active
// once it has matched Skip operations, and remains active for the next Count matches. If several
// rules match an operation, they all count it, but only the first active rule is applied.
type Rule struct {
	// Kinds lists the kinds of operations to match. If it is empty, the rule matches every
	// operation that can affect what survives a power failure.
	Kinds []vfs.Kind

	// Path is a [path.Match] pattern for the file's path relative to the data directory. A rename
	// is matched by its new name. An empty pattern matches every file.
	Path string

	Skip    int64         // matches to let through before the first fault
	Count   int64         // faults to inject; zero means no limit
	Action  Action        // the fault to inject
	Errno   syscall.Errno // used by Fail
	DelayMs int64         // used by Delay
	// After injects the fault after the operation has been performed but before it returns. It is
	// meant for Kill, and works only for operations that modify the disk.
	After bool
}

// matches reports whether the rule selects op. relPath is the file's path relative to the data
// directory, and after is true if the operation has already been performed.
func (r *Rule) matches(op vfs.Op, relPath string, after bool) bool {
	hasKind := slices.Contains(r.Kinds, op.Kind) || (len(r.Kinds) == 0 && op.Kind.Changes())
	hasPath, _ := path.Match(r.Path, relPath) // an invalid pattern matches nothing
	return r.After == after && hasKind && (hasPath || r.Path == "")
}

// Orders describes the faults that a server injects until it receives new orders.
type Orders struct {
	Rules   []Rule
	ClockMs int64 // offset added to the wall clock
}

// rules holds a server's current orders and applies them. The file system calls its before and
// after hooks around each operation.
type rules struct {
	root string
	kill func()

	mu     sync.Mutex
	orders Orders  // guarded by mu
	seen   []int64 // matches per rule; guarded by mu
	ops    int64   // mutating operations so far; guarded by mu
}

func newRules(root string) *rules { return &rules{root: root, kill: killSelf} }

// killSelf kills the current process and never returns.
func killSelf() {
	syscall.Kill(syscall.Getpid(), syscall.SIGKILL)
	select {}
}

// set replaces the orders and resets the rules' match counts.
func (r *rules) set(o Orders) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orders = o
	r.seen = make([]int64, len(o.Rules))
}

// count returns the number of operations so far that can affect what survives a power failure.
func (r *rules) count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ops
}

// clockOffset returns the offset to add to the real wall clock.
func (r *rules) clockOffset() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Duration(r.orders.ClockMs) * time.Millisecond
}

// before is called before an operation.
func (r *rules) before(op vfs.Op) error { return r.inject(op, false) }

// after is called after an operation.
func (r *rules) after(op vfs.Op) { r.inject(op, true) }

// inject applies the fault, if any, that the rules specify for op. Operations outside the data
// directory are never affected.
func (r *rules) inject(op vfs.Op, after bool) error {
	relPath, ok := relativePath(r.root, op.Name)
	if op.Kind == vfs.OpRename {
		relPath, ok = relativePath(r.root, op.To)
	}
	if !ok {
		return nil
	}
	rule := r.find(op, filepath.ToSlash(relPath), after)
	switch rule.Action {
	case Fail:
		return fmt.Errorf("%s %s: %w (injected by a test)", op.Kind, op.Name, rule.Errno)
	case Delay:
		time.Sleep(time.Duration(rule.DelayMs) * time.Millisecond)
	case Kill:
		r.kill()
	}
	return nil
}

// find counts op against every matching rule and returns the first rule that is active. If there is
// none, it returns the zero Rule.
func (r *rules) find(op vfs.Op, relPath string, after bool) (found Rule) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if op.Kind.Changes() && !after {
		r.ops++
	}
	for i, rule := range r.orders.Rules {
		if !rule.matches(op, relPath, after) {
			continue
		}
		r.seen[i]++
		// nth numbers the matches after the skipped ones, starting at 1. With Skip 2 and Count 1,
		// only the third match is a fault.
		nth := r.seen[i] - rule.Skip
		isActive := nth >= 1 && (rule.Count == 0 || nth <= rule.Count)
		if isActive && found.Action == "" {
			found = rule
		}
	}
	return found
}

// relativePath returns the path of name relative to root, and reports whether name is inside root.
func relativePath(root, name string) (string, bool) {
	relPath, err := filepath.Rel(root, name)
	return relPath, err == nil && filepath.IsLocal(relPath)
}
