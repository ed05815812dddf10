//go:build simulated

package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// A scenarioClient executes the steps of one client in a scenario, which is a simulated run that
// follows a script of timed operations and faults. It sends each step through the real client
// library, which may make several attempts. It reports each call and return to the observer, which
// collects the events for a diagram, and to the history, which is checked for consistency after the
// run. The observer decodes the network traffic, and in turn keeps attempt and reply up to date.
type scenarioClient struct {
	s        *scenarioRun
	index    int
	address  string
	client   *client.Client
	versions map[string]uint64 // the last version seen for each key

	step       Step               // the current step
	attempt    *Request           // the latest attempt of the current step, or nil
	reply      *Response          // the latest response that a node has sent
	cancelStep context.CancelFunc // cancels the current step
}

func newScenarioClient(ctx context.Context, s *scenarioRun, index int) (p *scenarioClient, err error) {
	p = &scenarioClient{s: s, index: index, address: fmt.Sprintf("10.0.1.%d", index+1), versions: map[string]uint64{}}
	p.client, err = client.Open(ctx, client.Options{
		Addresses: s.w.addresses(clientPort),
		Dial:      s.w.net.Start(p.address).DialContext,
		Observer:  p,
		Timeout:   -1,
	})
	return p, err
}

// Begin implements client.Observer. It does nothing: a scenarioClient is an observer only because
// the client calls FirstAddress on its observer.
func (p *scenarioClient) Begin(context.Context, string, string) func(client.Outcome) { return nil }

// FirstAddress returns the address to use for the first attempt of the current step, or "" to let
// the client choose.
func (p *scenarioClient) FirstAddress() string {
	if p.step.Node != 0 && p.attempt == nil {
		return p.s.w.machines[p.step.Node-1].at(clientPort)
	}
	return ""
}

// run executes the client's steps. If it fails to acquire a lock, it skips the remaining steps.
func (p *scenarioClient) run() {
	steps := p.s.Clients[p.index]
	remaining := CountOperations(steps)
	for _, st := range steps {
		for i := range max(st.Times, 1) {
			time.Sleep(p.s.until(st.AtMs + int64(i)*st.EachMs))
			if p.s.until(p.s.EndMs) <= 0 {
				return
			}
			op := p.perform(st, i)
			remaining--
			// For a lock step, Found reports whether the lock was acquired.
			if st.Do == "lock" && !op.Found && remaining > 0 {
				p.s.w.observer.add(FirstClient+p.index, Skipped(remaining))
				return
			}
		}
	}
}

// perform executes one operation of a step, and reports it to the observer.
func (p *scenarioClient) perform(st Step, repetition int) lincheck.Op {
	p.step = st
	op := p.operation()
	p.s.w.observer.add(FirstClient+p.index, Call{op, st, repetition})
	op.Reply = p.execute(op)
	p.s.w.observer.add(FirstClient+p.index, Return(op))
	p.step = Step{}
	p.attempt = nil
	switch {
	case op.Outcome != lincheck.OK:
	case op.Kind == lincheck.CompareAndPut && !op.Found: // the client has not seen the other value
	case op.Kind == lincheck.Delete:
		delete(p.versions, op.Key)
	default:
		p.versions[op.Key] = op.Version
	}
	return op
}

// operation converts the current step to an operation of the history checker.
func (p *scenarioClient) operation() lincheck.Op {
	st := &p.step
	op := lincheck.Op{Client: p.index, Key: st.Key}
	switch st.Do {
	case "get":
		op.Kind = lincheck.Get
		op.Level = st.Level
		if st.Level == lincheck.Bounded {
			op.MaxAge = milliseconds(cmp.Or(st.AgeMs, 1000))
		}
	case "put":
		op.Kind = lincheck.Put
		op.Value = st.Value
	case "delete":
		op.Kind = lincheck.Delete
	case "incr":
		op.Kind = lincheck.Increment
		op.Delta = 1
	case "transfer", "balances":
		op.Kind = lincheck.Do
	case "swap", "lock":
		op.Kind = lincheck.CompareAndPut
		op.Value = st.Value
		op.Expect = p.versions[st.Key]
	}
	return op
}

// execute runs the current step. It records operations on ordinary keys in the history, so that
// they are checked for consistency.
func (p *scenarioClient) execute(op lincheck.Op) lincheck.Reply {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p.cancelStep = cancel
	store := checker.Store(p.client)
	switch {
	case p.step.UsesAccounts():
		return p.useAccounts(ctx)
	case p.step.Do == "lock":
		return p.lock(ctx)
	case p.s.isLock(op.Key): // not recorded, because package lincheck does not model expiry
		return store.Do(ctx, op)
	}
	call := p.s.w.rec.Begin(op)
	reply := store.Do(ctx, op)
	call.End(reply)
	return reply
}

func (s *scenarioRun) isLock(key string) bool {
	return slices.ContainsFunc(slices.Concat(s.Clients...), func(st Step) bool {
		return st.Do == "lock" && st.Key == key
	})
}

func (p *scenarioClient) lock(ctx context.Context) lincheck.Reply {
	version, err := p.client.Put(ctx, p.step.Key, []byte(p.step.Value),
		client.IfAbsent(), client.WithTTL(milliseconds(cmp.Or(p.step.TTLMs, 1000))))
	if err != nil && !errors.Is(err, client.ErrAlreadyExists) {
		return checker.Failed(err)
	}
	return lincheck.Reply{Outcome: lincheck.OK, Found: err == nil, Version: version}
}

// requestSent is called whenever the client sends an attempt. If no reply arrives within
// [ClientTimeout], it resets the connection, as a proxy with a timeout would. The client library
// then decides whether to retry.
func (p *scenarioClient) requestSent(r *Request) {
	p.attempt = r
	time.AfterFunc(ClientTimeout, func() {
		replied := p.reply != nil && p.reply.Request == r && p.reply.Arrived != 0
		if p.attempt != r || replied {
			return
		}
		w := p.s.w
		w.observer.add(FirstClient+p.index, Timeout(r.To))
		if p.s.NoRetry && !p.step.Reads() {
			p.cancelStep()
		}
		w.net.Reset(p.address, w.machines[r.To-1].address)
	})
}
