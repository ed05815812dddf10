package checker

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
)

// TransactionOptions configures a Transactions workload.
type TransactionOptions struct {
	// Prefix is prepended to every key. If it contains a hash tag, all keys map to the same
	// partition.
	Prefix string
	Lists  int // number of lists in use at a time; defaults to 6
	// Now supplies the timestamps for the history. It must be monotonic.
	Now func() time.Duration
	// Expiry adds keys that expire. Scans adds scripts that call KEYS, which briefly blocks all
	// writes.
	Expiry, Scans bool
	// Bank adds transfers between accounts. Only CheckPrefix verifies the balances.
	Bank bool
}

// Transactions is a workload of multi-key requests, together with its recorded history. It treats
// every key as an append-only list of unique numbers, so that each read reveals the order of all
// earlier writes to that key. Its callers may run concurrently.
type Transactions struct {
	opts TransactionOptions

	mu    sync.Mutex // guards the fields below, and all keys and tokens
	txns  []listappend.Txn
	keys  map[string]*key // every key ever used
	lists []*key          // list keys currently in use
	// texts holds the text keys currently in use. Each caller owns textsPerCaller consecutive
	// elements.
	texts     []*key
	timer     *key // most recently created timer key, or nil
	tokens    []*token
	lastValue int // the last unique value assigned
	callers   int
	counts    map[string]Counts // by form

	transfers []transfer
}

// keyKind specifies how a key represents its list of values.
type keyKind string

const (
	// A list key is a Redis list, written with RPUSH and read with LRANGE.
	listKey keyKind = "list"
	// A text key is a string such as "3,8,9". Only one caller, its owner, writes it. The owner
	// therefore knows the current value and can simulate an append with SET or MSET.
	textKey keyKind = "text"
	// A timer key is a string that expires. Its list is considered empty until it expires, and to
	// contain one value afterward.
	timerKey keyKind = "timer"
)

// key holds the workload's bookkeeping for one key.
type key struct {
	name    string
	kind    keyKind
	appends int    // number of appends sent
	text    string // current value of a text key
	retired bool   // no more appends will be sent
	value   int    // value that a timer key's expiration appends
}

const (
	// appendsPerKey is the number of appends after which a key is replaced. This keeps reads short,
	// and ensures that transactions often touch keys that do not exist yet.
	appendsPerKey  = 24
	textsPerCaller = 2
	// maxTransactions limits the history to about 500 MB.
	maxTransactions = 1_000_000
)

// NewTransactions returns a workload that has no callers yet.
func NewTransactions(o TransactionOptions) *Transactions {
	w := &Transactions{opts: o, keys: map[string]*key{}, counts: map[string]Counts{}}
	for range cmp.Or(o.Lists, 6) {
		w.lists = append(w.lists, w.newKey(listKey))
	}
	return w
}

// newKey registers a new key of the given kind. The caller must hold mu.
func (w *Transactions) newKey(kind keyKind) *key {
	k := &key{name: fmt.Sprintf("%s%s-%d", w.opts.Prefix, kind, len(w.keys)), kind: kind}
	w.keys[k.name] = k
	return k
}

// A step is one read or append in a transaction, with the details needed to build its command.
type step struct {
	listappend.Op
	key  *key
	text string // new value of a text key
}

func readOf(k *key) step { return step{Op: listappend.Op{Key: k.name}, key: k} }

func (s *step) command() []string {
	switch {
	case s.key.kind == listKey && s.Reads():
		return []string{"LRANGE", s.Key, "0", "-1"}
	case s.key.kind == listKey:
		return []string{"RPUSH", s.Key, fmt.Sprint(s.Value)}
	case s.Reads():
		return []string{"GET", s.Key}
	}
	return []string{"SET", s.Key, s.text}
}

// setReply stores the reply to the step's command. A malformed reply is turned into a value that no
// client appended, so that the check reports it.
func (s *step) setReply(reply any) {
	var values []any
	switch reply := reply.(type) {
	case int64:
		s.Length = int(reply)
	case []any:
		values = reply
	case string:
		if s.key.kind == textKey && s.Reads() {
			for value := range strings.SplitSeq(reply, ",") {
				values = append(values, value)
			}
		}
	case nil:
		// A missing timer key has expired, which the history models as one append.
		if s.key.kind == timerKey {
			s.List = []int{s.key.value}
		}
	}
	for _, value := range values {
		s.List = append(s.List, replyInt(value))
	}
}

// plan randomly generates the steps of a transaction that fits the form f, which describes how the
// transaction will be sent (see forms.go).
func (w *Transactions) plan(rng *rand.Rand, caller int, f *form) (steps []step) {
	w.mu.Lock()
	defer w.mu.Unlock()
	readOnly := f.readOnly || (!f.writeOnly && rng.IntN(4) == 0)
	for range f.minSteps + rng.IntN(f.maxSteps-f.minSteps+1) {
		reads := readOnly || (!f.writeOnly && rng.IntN(2) == 0)
		candidates := w.lists
		if f.only == textKey || (f.only == "" && rng.IntN(3) == 0) {
			candidates = w.texts
			if !reads {
				// A caller may read any text key, but may write only the ones that it owns.
				candidates = candidates[caller*textsPerCaller:][:textsPerCaller]
			}
		}
		i := rng.IntN(len(candidates))
		if candidates[i].retired && !reads {
			// candidates aliases w.lists or w.texts, so this replaces the key for all callers.
			candidates[i] = w.newKey(candidates[i].kind)
		}
		s := readOf(candidates[i])
		if !reads {
			w.planAppend(&s, steps)
		}
		steps = append(steps, s)
	}
	// Add a timer read only to transactions that write. Read-only requests judge expiration by the
	// node's clock, whereas writes use log time (the timestamp in the Raft log), and only log time
	// is ordered consistently with all other writes.
	if w.timer != nil && f.timers && slices.ContainsFunc(steps, func(s step) bool { return !s.Reads() }) {
		steps = append(steps, readOf(w.timer))
	}
	return steps
}

// planAppend turns the read s into an append of a new unique value. For a text key, it builds on
// any append to the same key in the earlier steps. The caller must hold mu.
func (w *Transactions) planAppend(s *step, earlier []step) {
	w.lastValue++
	s.Value = w.lastValue
	s.key.appends++
	s.key.retired = s.key.appends >= appendsPerKey
	if s.key.kind != textKey {
		return
	}
	text := s.key.text
	for _, e := range earlier {
		if e.key == s.key && !e.Reads() {
			text = e.text
		}
	}
	s.text = strings.TrimPrefix(fmt.Sprint(text, ",", s.Value), ",")
}

// record adds a transaction to the history.
func (w *Transactions) record(t listappend.Txn, steps []step) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range steps {
		t.Ops = append(t.Ops, s.Op)
		if s.Reads() || s.key.kind != textKey {
			continue
		}
		switch t.Outcome {
		case lincheck.OK:
			s.key.text = s.text
		case lincheck.Unknown:
			s.key.retired = true // the owner no longer knows the value
		}
	}
	w.txns = append(w.txns, t)
}

func (w *Transactions) count(form string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	counts := w.counts[form]
	counts.add(outcomeOf(err))
	if errors.Is(err, errWatched) {
		counts.Conflicts++
	}
	w.counts[form] = counts
}

// full reports whether the history has reached its limit.
func (w *Transactions) full() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.txns) >= maxTransactions
}

// Keys returns all keys that the workload may have written.
func (w *Transactions) Keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	keys := slices.Sorted(maps.Keys(w.keys))
	for _, t := range w.tokens {
		keys = append(keys, t.keys...)
	}
	if w.opts.Bank {
		for number := range accounts {
			keys = append(keys, w.account(number))
		}
	}
	return keys
}

// A TransactionReport is the result of checking a Transactions workload.
type TransactionReport struct {
	Verdict  lincheck.Verdict     `json:"verdict"`
	Forms    map[string]Counts    `json:"forms"` // outcomes for each form of request
	Problems []listappend.Problem `json:"problems,omitempty"`
	Token    *lincheck.Problem    `json:"token,omitempty"` // the first lost or duplicated token
	History  []listappend.Txn     `json:"-"`
}

// Check verifies the recorded history. Call it after all callers have stopped.
func (w *Transactions) Check() *TransactionReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := &TransactionReport{Verdict: lincheck.Legal, Forms: w.counts, History: w.txns}
	r.Problems = listappend.Check(w.txns)
	for _, t := range w.tokens {
		verdict, problem := lincheck.CheckObject(t.history(), tokenModel, lincheck.Options{})
		if verdict != lincheck.Legal && r.Token == nil {
			r.Verdict = verdict
			r.Token = problem
		}
	}
	if len(r.Problems) > 0 {
		r.Verdict = lincheck.Illegal
	}
	return r
}

// Total returns the outcomes summed over all forms.
func (r *TransactionReport) Total() (total Counts) {
	for _, counts := range r.Forms {
		total.OK += counts.OK
		total.Failed += counts.Failed
		total.Unknown += counts.Unknown
		total.Conflicts += counts.Conflicts
	}
	return total
}

// Untested returns the forms that were sent but never succeeded.
func (r *TransactionReport) Untested() (forms []string) {
	for _, form := range slices.Sorted(maps.Keys(r.Forms)) {
		if r.Forms[form].OK == 0 {
			forms = append(forms, form)
		}
	}
	return forms
}

// Evidence returns a readable description of the problems.
func (r *TransactionReport) Evidence() string {
	var b strings.Builder
	for _, p := range r.Problems {
		b.WriteString(p.String())
	}
	if r.Token != nil {
		b.WriteString(r.Token.String())
	}
	return b.String()
}
