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
	Stall Action = "stall" // the operation waits until there are other orders, and is then executed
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
	// After applies the fault when the operation has been executed, but before its caller knows. It works
	// for Sync, SyncDir and Rename, with Kill.
	After bool
}

func (r *Rule) matches(op vfs.Op, within string, after bool) bool {
	if r.After != after || (len(r.Kinds) == 0 && !op.Kind.Changes()) ||
		(len(r.Kinds) > 0 && !slices.Contains(r.Kinds, op.Kind)) {
		return false
	}
	if r.Path == "" {
		return true
	}
	ok, err := path.Match(r.Path, within)
	return ok && err == nil
}

// Orders are the faults of a server from now on.
type Orders struct {
	Rules   []Rule
	ClockMs int64 // difference between the wall clock and the true time
}

// Report contains the effects of the orders.
type Report struct {
	Ops     int64   // operations since the start of the process that change the state after a power cut
	Struck  []int64 // number of faults for each rule of the present orders
	Waiting int64   // operations that are waiting because of Stall
}

// rules are the active orders. Every operation of the file system calls the hooks.
type rules struct {
	root string
	kill func()

	mu      sync.Mutex
	orders  Orders        // guarded by mu
	seen    []int64       // by rule; guarded by mu
	struck  []int64       // by rule; guarded by mu
	changed chan struct{} // closed when there are other orders; guarded by mu
	ops     int64         // guarded by mu
	waiting int64         // guarded by mu
}

func newRules(root string) *rules {
	return &rules{root: root, kill: killSelf, changed: make(chan struct{})}
}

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
	r.struck = make([]int64, len(o.Rules))
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *rules) report() Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Report{Ops: r.ops, Struck: slices.Clone(r.struck), Waiting: r.waiting}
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
	rule, changed := r.find(op, filepath.ToSlash(within), after)
	switch rule.Action {
	case Fail:
		return fmt.Errorf("%s %s: %w (by order of a test)", op.Kind, op.Name, rule.Errno)
	case Stall:
		<-changed
		r.mu.Lock()
		r.waiting--
		r.mu.Unlock()
	case Delay:
		time.Sleep(time.Duration(rule.DelayMs) * time.Millisecond)
	case Kill:
		r.kill()
	}
	return nil
}

// find counts an operation and returns the rule that applies to it, or a rule without an action.
func (r *rules) find(op vfs.Op, within string, after bool) (found Rule, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if op.Kind.Changes() && !after {
		r.ops++
	}
	for i := range r.orders.Rules {
		rule := &r.orders.Rules[i]
		if !rule.matches(op, within, after) {
			continue
		}
		r.seen[i]++
		if nth := r.seen[i] - rule.Skip; nth >= 1 && (rule.Count == 0 || nth <= rule.Count) && found.Action == "" {
			found = *rule
			r.struck[i]++
		}
	}
	if found.Action == Stall {
		r.waiting++
	}
	return found, r.changed
}

// inside returns the path of name relative to root, if name is below root.
func inside(root, name string) (string, bool) {
	within, err := filepath.Rel(root, name)
	if err != nil || !filepath.IsLocal(within) {
		return "", false
	}
	return within, true
}
