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

// Action is the effect of a rule on an operation.
type Action string

// The actions.
const (
	Fail  Action = "fail"  // the operation fails with Rule.Errno
	Delay Action = "delay" // the operation waits for Rule.DelayMs, and is then executed
	Kill  Action = "kill"  // the process ends as with SIGKILL
)

// Rule selects operations and their fault. If several rules match, each counts the operation, and the first
// active one applies.
type Rule struct {
	Kinds []vfs.Kind // empty: all kinds that change the state after a power cut

	// pattern (path.Match) for the path within the data directory; for a rename, the new name; empty: any
	Path string

	Skip    int64         // number of matching operations before the first fault
	Count   int64         // number of faults; 0: no limit
	Action  Action        //
	Errno   syscall.Errno // for Fail
	DelayMs int64         // for Delay
	// After applies the fault when the operation has been executed, but before it returns. It works with
	// Kill, for operations that change the disk.
	After bool
}

func (r *Rule) matches(op vfs.Op, within string, after bool) bool {
	hasKind := slices.Contains(r.Kinds, op.Kind) || (len(r.Kinds) == 0 && op.Kind.Changes())
	hasPath, _ := path.Match(r.Path, within) // an invalid pattern matches nothing
	return r.After == after && hasKind && (hasPath || r.Path == "")
}

// Orders are the faults of a server from now on.
type Orders struct {
	Rules   []Rule
	ClockMs int64 // difference between the wall clock and the true time
}

// rules are the active orders. Every operation of the file system calls the hooks.
type rules struct {
	root string
	kill func()

	mu     sync.Mutex
	orders Orders  // guarded by mu
	seen   []int64 // by rule; guarded by mu
	ops    int64   // guarded by mu
}

func newRules(root string) *rules { return &rules{root: root, kill: killSelf} }

// killSelf ends the process immediately.
func killSelf() {
	syscall.Kill(syscall.Getpid(), syscall.SIGKILL)
	select {}
}

func (r *rules) set(o Orders) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orders = o
	r.seen = make([]int64, len(o.Rules))
}

// count returns the number of operations so far that change the state after a power cut.
func (r *rules) count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ops
}

// clockOff returns the difference between the wall clock and the true time.
func (r *rules) clockOff() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Duration(r.orders.ClockMs) * time.Millisecond
}

// before is called before an operation.
func (r *rules) before(op vfs.Op) error { return r.strike(op, false) }

// after is called after an operation.
func (r *rules) after(op vfs.Op) { r.strike(op, true) }

func (r *rules) strike(op vfs.Op, after bool) error {
	within, ok := inside(r.root, op.Name)
	if op.Kind == vfs.OpRename {
		within, ok = inside(r.root, op.To)
	}
	if !ok {
		return nil
	}
	rule := r.find(op, filepath.ToSlash(within), after)
	switch rule.Action {
	case Fail:
		return fmt.Errorf("%s %s: %w (by order of a test)", op.Kind, op.Name, rule.Errno)
	case Delay:
		time.Sleep(time.Duration(rule.DelayMs) * time.Millisecond)
	case Kill:
		r.kill()
	}
	return nil
}

// find counts an operation and returns the rule that applies to it, or a rule without an action.
func (r *rules) find(op vfs.Op, within string, after bool) (found Rule) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if op.Kind.Changes() && !after {
		r.ops++
	}
	for i, rule := range r.orders.Rules {
		if !rule.matches(op, within, after) {
			continue
		}
		r.seen[i]++
		nth := r.seen[i] - rule.Skip
		isActive := nth >= 1 && (rule.Count == 0 || nth <= rule.Count)
		if isActive && found.Action == "" {
			found = rule
		}
	}
	return found
}

// inside returns the path of name relative to root, if name is below root.
func inside(root, name string) (string, bool) {
	within, err := filepath.Rel(root, name)
	return within, err == nil && filepath.IsLocal(within)
}
