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

	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
)

// TransactionOptions configure a workload of transactions.
type TransactionOptions struct {
	// Prefix begins every key. With a hash tag in it, all keys are in one partition.
	Prefix string
	Lists  int // in use at the same time; 0: 6
	// Now is the clock of the history. It must never go back.
	Now func() time.Duration
	// Expiry adds keys that expire. Scans adds scripts with KEYS, which stop all writes for a moment.
	Expiry, Scans bool
	Bank          bool // adds transfers between accounts, which only CheckPrefix judges
}

// Transactions is a workload of requests with several keys, and its history. Its callers may work
// at the same time.
type Transactions struct {
	opts TransactionOptions

	mu      sync.Mutex // guards the fields below, and those of all keys and tokens
	txns    []listappend.Txn
	keys    map[string]*key // all that were ever used
	lists   []*key          // in use
	texts   []*key          // in use; each caller owns textsPerCaller neighbours
	timer   *key            // the newest one that was created; nil: none
	tokens  []*token
	values  int // the last one that was given out
	callers int
	counts  map[string]Counts // by form

	transfers []transfer
}

// keyKind is how a key stores its list.
type keyKind string

const (
	// A list is written with RPUSH and read with LRANGE.
	listKey keyKind = "list"
	// A text is a string such as "3,8,9". Only its owner writes it, and so knows the whole value. That
	// makes an append of SET and MSET.
	textKey keyKind = "text"
	// A timer is a string that expires. Its list is empty before that, and has one value afterwards.
	timerKey keyKind = "timer"
)

// key is a key of the workload.
type key struct {
	name    string
	kind    keyKind
	appends int    // that were sent
	text    string // of a text: its value
	retired bool   // it gets no more appends
	value   int    // of a timer: the value that its expiry appends
}

const (
	appendsPerKey  = 24 // keeps the reads short, and often makes keys that do not exist yet
	textsPerCaller = 2
	// maxTransactions limits the history to about 500 MB.
	maxTransactions = 1_000_000
)

// NewTransactions returns a workload without callers.
func NewTransactions(o TransactionOptions) *Transactions {
	w := &Transactions{opts: o, keys: map[string]*key{}, counts: map[string]Counts{}}
	for range cmp.Or(o.Lists, 6) {
		w.lists = append(w.lists, w.newKey(listKey))
	}
	return w
}

// newKey needs mu.
func (w *Transactions) newKey(kind keyKind) *key {
	k := &key{name: fmt.Sprintf("%s%s-%d", w.opts.Prefix, kind, len(w.keys)), kind: kind}
	w.keys[k.name] = k
	return k
}

// step is an op with the command that executes it.
type step struct {
	listappend.Op
	key  *key
	text string // the new value of a text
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

// take stores the reply to the command. A reply of the wrong shape becomes a value that no client has
// appended, which the check reports.
func (s *step) take(reply any) {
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
		if s.key.kind == timerKey {
			s.List = []int{s.key.value}
		}
	}
	for _, value := range values {
		s.List = append(s.List, number(value))
	}
}

// plan draws the steps of a transaction.
func (w *Transactions) plan(rng *rand.Rand, caller int, f *form) (steps []step) {
	w.mu.Lock()
	defer w.mu.Unlock()
	readOnly := f.readOnly || (!f.writeOnly && rng.IntN(4) == 0)
	for range f.fewest + rng.IntN(f.most-f.fewest+1) {
		reads := readOnly || (!f.writeOnly && rng.IntN(2) == 0)
		from := w.lists
		if f.only == textKey || (f.only == "" && rng.IntN(3) == 0) {
			from = w.texts
			if !reads {
				from = from[caller*textsPerCaller:][:textsPerCaller]
			}
		}
		i := rng.IntN(len(from))
		if from[i].retired && !reads {
			from[i] = w.newKey(from[i].kind)
		}
		s := readOf(from[i])
		if !reads {
			w.planAppend(&s, steps)
		}
		steps = append(steps, s)
	}
	// Reads judge expiry by the clock of a node, and writes by the time of the log. Only the second is
	// in one order with all writes.
	if w.timer != nil && f.timers && slices.ContainsFunc(steps, func(s step) bool { return !s.Reads() }) {
		steps = append(steps, readOf(w.timer))
	}
	return steps
}

// planAppend turns a read into an append. It needs mu.
func (w *Transactions) planAppend(s *step, earlier []step) {
	w.values++
	s.Value = w.values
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
		case history.OK:
			s.key.text = s.text
		case history.Unknown:
			s.key.retired = true // its owner no longer knows its value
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

// TransactionReport is the result of checking a workload of transactions.
type TransactionReport struct {
	Verdict  history.Verdict      `json:"verdict"`
	Forms    map[string]Counts    `json:"forms"` // the outcomes of each form of request
	Problems []listappend.Problem `json:"problems,omitempty"`
	Token    *history.Problem     `json:"token,omitempty"` // the first token that was lost or doubled
	History  []listappend.Txn     `json:"-"`
}

// Check checks the history. Call it when all callers have stopped.
func (w *Transactions) Check() *TransactionReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := &TransactionReport{Verdict: history.Legal, Forms: w.counts, History: w.txns}
	r.Problems = listappend.Check(w.txns)
	for _, t := range w.tokens {
		verdict, problem := history.CheckObject(t.history(), tokenModel, history.Options{})
		if verdict != history.Legal && r.Token == nil {
			r.Verdict = verdict
			r.Token = problem
		}
	}
	if len(r.Problems) > 0 {
		r.Verdict = history.Illegal
	}
	return r
}

// Total returns the outcomes of all forms together.
func (r *TransactionReport) Total() (total Counts) {
	for _, counts := range r.Forms {
		total.OK += counts.OK
		total.Failed += counts.Failed
		total.Unknown += counts.Unknown
		total.Conflicts += counts.Conflicts
	}
	return total
}

// Untested returns the forms that were sent, but have never succeeded.
func (r *TransactionReport) Untested() (forms []string) {
	for _, form := range slices.Sorted(maps.Keys(r.Forms)) {
		if r.Forms[form].OK == 0 {
			forms = append(forms, form)
		}
	}
	return forms
}

// Evidence returns the problems as text.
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
