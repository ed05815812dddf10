package pipeline

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This test runs the traces in testdata. Each step is an event, and is followed by the actions that
// it causes. A call is named after the number of its first request. The events are:
//
//	client                  the client sends the requests on the following lines; "3x" repeats one
//	reply 1 2 [size=n]      these calls succeed; index=n reports a log index
//	reply 1 reason=name     the call has a reply that comes with a reason, or is unrecorded
//	reject 1 STATUS         a node rejects the call; also reason=name, leader=address
//	short 1 need=n          the reply does not fit, so the node rejects the call or the driver discards it
//	lose 1 [unsent|timeout] the attempt gets no result, after it was sent or before
//	resume 1                the call's Prepare, AwaitTurn or AwaitMemory has finished; "failed" if in vain
//	wait 10ms               time passes
//	native [read]           a native client sends a request
//	publish                 the front end asks how to handle a PUBLISH
//	stop-waiting 1s         the client stops waiting for its blocking command
//	set name=value...       changes the environment (see tracer.set)
//	reset                   starts over with a new connection
//
// Run the test with -rewrite to update the traces, and read the difference.
func TestPipeline_MatchesTheTraces(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		tr := newTracer(t)
		datadriven.RunTest(t, path, func(t *testing.T, step *datadriven.TestData) string {
			if step.Cmd == "reset" {
				tr = newTracer(t)
				return ""
			}
			tr.out.Reset()
			tr.run(step)
			tr.act()
			tr.feed()
			if tr.isWaiting && tr.input[0] != tr.shownWaiting {
				tr.shownWaiting = tr.input[0]
				fmt.Fprintf(&tr.out, "request %d waits for the pending requests: %s\n", tr.input[0].number, tr.input[0].text)
			}
			return tr.out.String()
		})
	})
}

// tracer prints the actions of a pipeline, and lets a trace decide how they end.
type tracer struct {
	*driver
	out          strings.Builder
	calls        map[string]*Call // the calls with an outstanding action, by name
	shownWaiting *testRequest
}

func newTracer(t *testing.T) *tracer {
	tr := &tracer{driver: newDriver(t, 1), calls: map[string]*Call{}}
	tr.onAction = tr.print
	tr.onLocalRead = func(r *testRequest) { fmt.Fprintf(&tr.out, "read %d locally: %s\n", r.number, r.text) }
	return tr
}

var reasonNames = map[string]wire.Reason{
	"missing-script": wire.MissingScript, "reply-limit": wire.ReplyLimit, "key-reserved": wire.KeyReserved,
	"handover": wire.Handover, "push-pending": wire.PushPending, "reply-budget": wire.ReplyBudget,
	"handover-elsewhere": wire.HandoverElsewhere, "no-memory": wire.NoMemory,
}

func (tr *tracer) run(step *datadriven.TestData) {
	p := tr.pipeline
	switch step.Cmd {
	case "client":
		for line := range strings.Lines(step.Input) {
			count := 1
			if _, err := fmt.Sscanf(line, "%dx", &count); err == nil {
				_, line, _ = strings.Cut(line, " ")
			}
			for range count {
				tr.add(strings.TrimSpace(line))
			}
		}
	case "reply", "reject", "short", "lose":
		for _, c := range tr.take(step) {
			c.Result = tr.resultOf(step)
			p.Receive(tr.now, c)
			tr.act()
		}
	case "resume":
		c := tr.take(step)[0]
		c.Result = forward.Result{}
		if step.HasArg("failed") {
			c.Result = forward.Failure(wire.Busy, "waited too long")
		}
		p.Resume(tr.now, c)
	case "wait":
		end := tr.now.Add(tr.duration(step.CmdArgs[0].Key))
		for at := p.Deadline(); !at.IsZero() && !at.After(end); at = p.Deadline() {
			tr.now = slices.MaxFunc([]time.Time{at, tr.now}, time.Time.Compare)
			p.Tick(tr.now)
		}
		tr.now = end
	case "native":
		r := &testRequest{number: len(tr.requests) + 1}
		tr.requests[&r.reply] = r
		p.Delegate(tr.now, NativeRequest{Reply: &r.reply, MayBeLarge: true, IsRead: step.HasArg("read")})
		tr.admitted = append(tr.admitted, r)
	case "publish":
		fmt.Fprintf(&tr.out, "queue it: %v, error: %v\n", p.SerializesMessage(), p.CheckEarlierWrites())
	case "stop-waiting":
		p.StopWaiting(tr.now.Add(tr.duration(step.CmdArgs[0].Key)))
	case "set":
		for _, arg := range step.CmdArgs {
			tr.set(arg)
		}
	default:
		tr.t.Fatalf("%s: unknown event", step.Pos)
	}
}

// take returns the calls that a step names, whose outstanding actions it ends.
func (tr *tracer) take(step *datadriven.TestData) (calls []*Call) {
	for _, arg := range step.CmdArgs {
		if _, err := strconv.Atoi(arg.Key); err != nil {
			continue
		}
		c := tr.calls[arg.Key]
		if c == nil {
			tr.t.Fatalf("%s: call %s has no outstanding action", step.Pos, arg.Key)
		}
		delete(tr.calls, arg.Key)
		calls = append(calls, c)
	}
	return calls
}

// resultOf returns the result that a step describes.
func (tr *tracer) resultOf(step *datadriven.TestData) (r forward.Result) {
	switch {
	case step.Cmd == "reply":
		size := 5
		step.MaybeScanArgs(tr.t, "size", &size)
		step.MaybeScanArgs(tr.t, "index", &r.Index)
		r.Outcome = retry.Replied
		r.Reply = bytes.Repeat([]byte("+"), size)
		r.Unrecorded = step.HasArg("unrecorded")
	case step.Cmd == "reject":
		i := slices.IndexFunc(wire.Statuses(), func(s wire.StatusInfo) bool { return step.HasArg(s.Name) })
		r = forward.Failure(wire.Statuses()[i].Status, "the node's explanation")
		step.MaybeScanArgs(tr.t, "leader", &r.Leader)
	case step.Cmd == "short":
		var need int
		step.ScanArgs(tr.t, "need", &need)
		return forward.Shortage(need)
	case step.HasArg("unsent"):
		r = forward.Result{Effect: wire.NotExecuted, Status: wire.Unavailable, Outcome: retry.LostUnsent, Text: "not connected"}
	case step.HasArg("timeout"):
		r = forward.Result{Effect: wire.MaybeExecuted, Status: wire.Timeout, Outcome: retry.TimedOutSent, Text: "no reply"}
	default:
		r = forward.Result{Effect: wire.MaybeExecuted, Status: wire.Unavailable, Outcome: retry.LostSent, Text: "disconnected"}
	}
	var reason string
	step.MaybeScanArgs(tr.t, "reason", &reason)
	r.Reason = reasonNames[reason]
	return r
}

func (tr *tracer) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		tr.t.Fatal(err)
	}
	return d
}

// set changes one of the settings.
func (tr *tracer) set(arg datadriven.CmdArg) {
	var numbers []int
	for _, text := range arg.Vals {
		n, _ := strconv.Atoi(text)
		numbers = append(numbers, n)
	}
	switch arg.Key {
	case "partitions":
		tr.slots = ring.Even(numbers[0])
	case "leads":
		tr.leads = numbers
	case "follows":
		tr.follows = numbers
	case "being-written":
		tr.isBeingWritten = true
	case "barrier":
		tr.isBarrierPending = arg.Vals[0] == "pending"
	case "bulk-wait":
		tr.bulkWait = tr.duration(arg.Vals[0])
	case "spare":
		tr.spareBytes = numbers[0]
	case "overdrawn":
		tr.isOverdrawn = arg.Vals[0] == "yes"
	case "forbidden":
		tr.isForbidden = true
	case "closed":
		tr.client.Closed.Store(true)
	case "new-pipeline":
		tr.client.Pipelines.Add(1)
	case "known-scripts":
		tr.knownScripts = arg.Vals
	case "level":
		tr.level, _ = wire.LevelOf(arg.Vals[0])
	default:
		tr.t.Fatalf("unknown setting %q", arg.Key)
	}
}

func (tr *tracer) print(action Action) {
	c := action.Call
	name := strconv.Itoa(tr.requests[c.Members[0].Reply].number)
	out := &tr.out
	switch action.Kind {
	case Deliver:
		fmt.Fprintf(out, "deliver %s", name)
		if n := len(c.Members); n > 1 {
			fmt.Fprintf(out, " and %d more", n-1)
		}
		if r := &c.Result; r.IsFailure() {
			fmt.Fprintf(out, ": %s %s", r.Status, r.Text)
		}
		out.WriteString("\n")
		return
	case Discard:
		fmt.Fprintf(out, "split bundle %s\n", name)
		return
	case Prepare:
		fmt.Fprintf(out, "prepare %s, probing %s\n", name, resp.Words(c.ProbeKeys))
	case AwaitTurn:
		fmt.Fprintf(out, "await the turn of %s\n", name)
	case AwaitMemory:
		fmt.Fprintf(out, "await %d bytes for %s, at most %v\n", c.Need, name, c.WaitUntil.Sub(tr.now))
	default:
		fmt.Fprintf(out, "%s: %s%s\n", describeTarget(action, name), describeCommands(c.Commands), describeOptions(c))
	}
	tr.calls[name] = c
}

func describeTarget(action Action, name string) string {
	switch c := action.Call; {
	case action.Kind == Run:
		return "run " + name + " on a worker"
	case action.Kind == Execute:
		return "execute " + name + " here"
	case c.ToCoordinator:
		return "send " + name + " to the coordinator"
	case c.Partition == AnyPartition:
		return "send " + name + " to any partition"
	default:
		return fmt.Sprintf("send %s to partition %d", name, c.Partition)
	}
}

func describeCommands(commands []request.Command) string {
	const maxShown = 5
	var texts []string
	for _, cmd := range commands[:min(len(commands), maxShown)] {
		texts = append(texts, strings.Join(resp.Words(cmd.Args), " "))
	}
	if len(commands) > maxShown {
		texts = append(texts, fmt.Sprint("and ", len(commands)-maxShown, " more"))
	}
	return strings.Join(texts, ", ")
}

func describeOptions(c *Call) string {
	var words []string
	add := func(isSet bool, format string, args ...any) {
		if isSet {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(c.Form == forward.Transaction, "transaction")
	add(c.Form == forward.Bundle, "bundle")
	add(c.AsJob, "job")
	add(c.Key.Sequence != 0, "key %d", c.Key.Sequence)
	add(c.After.Sequence != 0, "after %d", c.After.Sequence)
	add(c.MayBeRetry, "may be a retry")
	add(c.Probe, "probe")
	add(c.AwaitsHandover, "awaits handover")
	add(c.ReadOnly && c.ReplyLimit != 0, "reply limit %d", c.ReplyLimit)
	// The usual lease is omitted, because nearly every write has it.
	add(!c.ReadOnly && c.ReplyLimit%testSpareBytes != 0, "lease %d", c.ReplyLimit)
	add(c.ReadOnly && c.Level != wire.ConsistencyDefault, "level %s %d", c.Level.Name(), c.LevelArg)
	add(c.Retry.Number > 0, "retry %d", c.Retry.Number)
	add(c.Retry.Leader != "", "redirected to %s", c.Retry.Leader)
	if len(words) == 0 {
		return ""
	}
	return "  [" + strings.Join(words, ", ") + "]"
}
