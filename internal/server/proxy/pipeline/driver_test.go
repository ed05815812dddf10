package pipeline

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/types"
)

// driver stands in for package proxy and for the client's front end. It feeds requests to a real
// Pipeline, and keeps track of which replies have reached the client. The traces and the randomized
// test differ only in how they respond to the actions.
//
// With four partitions, the keys b, c, d and a belong to partitions 0, 1, 2 and 3.
type driver struct {
	t        testing.TB
	pipeline *Pipeline
	now      time.Time
	client   request.ClientState
	settings

	input    []*testRequest // requests that have not been admitted yet
	admitted []*testRequest // requests whose replies are not in the output yet
	requests map[*request.Reply]*testRequest
	pushed   map[string]bool // keys to which the client has pushed
	// isWaiting is set while the first request of the input waits for the pending ones.
	isWaiting bool

	onAction    func(Action)
	onLocalRead func(*testRequest)
}

// settings holds the answers of the Environment, and the state of the client's connection.
type settings struct {
	slots            *ring.Table
	leads, follows   []int
	isBeingWritten   bool
	isBarrierPending bool // local reads have to wait for a read barrier
	bulkWait         time.Duration
	budget           int64
	spareBytes       int
	isOverdrawn      bool
	isForbidden      bool
	knownScripts     []string // digests whose sources the proxy has
	level            wire.Consistency
	maxPipelineBytes int64
}

const (
	testTimeout    = 5 * time.Second
	testSpareBytes = 100_000
)

// testRequest is a request from the client.
type testRequest struct {
	number int // position in the client's input, starting at 1
	text   string
	request.Request
	reply       request.Reply
	isDelivered bool
	replyBytes  int
}

func newDriver(t testing.TB, seed uint64) *driver {
	d := &driver{t: t, now: time.UnixMilli(1e12), requests: map[*request.Reply]*testRequest{}, pushed: map[string]bool{}}
	d.settings = settings{slots: ring.Even(4), budget: 1 << 20, spareBytes: testSpareBytes, maxPipelineBytes: 1 << 20}
	shared := &Shared{Random: rand.New(rand.NewPCG(seed, 0)).Uint64}
	d.pipeline = New(d, shared, &d.client, 32)
	return d
}

// add appends a request to the input. The commands of a transaction are written as
// "MULTI SET a 1, GET b".
func (d *driver) add(text string) *testRequest {
	r := &testRequest{number: len(d.requests) + 1, text: text}
	r.Level = d.level
	if commands, isTransaction := strings.CutPrefix(text, "MULTI "); isTransaction {
		r.Form = request.Transaction
		text = commands
	}
	if keys, isWatch := strings.CutPrefix(text, "WATCH "); isWatch {
		r.AtLeader = true
		text = "VEGA VERSION " + keys
	}
	for words := range strings.SplitSeq(text, ",") {
		args := resp.Args(strings.Fields(words)...)
		spec, err := types.Table().Resolve(args)
		if err != nil {
			d.t.Fatalf("invalid command %q: %v", words, err)
		}
		r.Commands = append(r.Commands, request.Command{Spec: spec, Args: args})
	}
	d.requests[&r.reply] = r
	d.input = append(d.input, r)
	return r
}

// feed admits as much of the input as the pipeline accepts. Like the real front end, it offers a
// rejected request again only when nothing is pending.
func (d *driver) feed() {
	p := d.pipeline
	d.client.Unread.Store(int64(len(d.input)))
	for len(d.input) > 0 && !p.Full(d.maxPipelineBytes) && !(d.isWaiting && p.Pending() > 0) {
		r := d.input[0]
		if d.IsMember() && p.MayReadLocally(&r.Request) && d.readLocally(r) {
			if d.isBarrierPending {
				break
			}
			d.input = d.input[1:]
			d.isWaiting = false
			continue
		}
		d.isWaiting = !p.Arrive(d.now, d.arrivalOf(r))
		if d.isWaiting {
			break
		}
		d.input = d.input[1:]
		d.admitted = append(d.admitted, r)
		d.act()
	}
	d.client.Unread.Store(int64(len(d.input)))
	p.EndInput(d.now)
	d.act()
}

// readLocally serves a read, or makes it wait for its barrier, if this node has a replica of its
// partition.
func (d *driver) readLocally(r *testRequest) bool {
	partition, spans := r.Locate(d.slots)
	if spans || (!d.Leads(partition) && !d.Follows(partition)) {
		return false
	}
	d.pipeline.RecordLocalRead(d.isBarrierPending)
	if !d.isBarrierPending {
		r.isDelivered = true
		d.onLocalRead(r)
	}
	return true
}

func (d *driver) arrivalOf(r *testRequest) *Arrival {
	in := &Arrival{Request: &r.Request, Reply: &r.reply, Proto: 2}
	cmd := r.Commands[0]
	switch cmd.Spec.Name {
	case "rpush":
		d.pushed[string(cmd.Args[1])] = true
	case "blpop":
		in.BlocksUntil = d.now.Add(time.Minute)
	case "del", "flushall":
		for _, key := range slices.Sorted(maps.Keys(d.pushed)) {
			if len(cmd.Args) == 1 || slices.Contains(resp.Words(cmd.Args), key) {
				in.AtRisk = append(in.AtRisk, []byte(key))
			}
		}
	}
	return in
}

// act passes the pipeline's actions to onAction, and takes care of the bookkeeping for Deliver.
func (d *driver) act() {
	for action, ok := d.pipeline.Next(); ok; action, ok = d.pipeline.Next() {
		d.onAction(action)
		c := action.Call
		if action.Kind == Deliver {
			for _, member := range c.Members {
				r := d.requests[member.Reply]
				if r.isDelivered {
					d.t.Fatalf("request %d was delivered twice", r.number)
				}
				r.isDelivered = true
				r.replyBytes = len(c.Result.Reply) / len(c.Members)
				d.pipeline.RecordReply(r.replyBytes)
			}
		}
		if action.Kind == Deliver || action.Kind == Discard {
			c.Reset()
		}
	}
	for len(d.admitted) > 0 && d.admitted[0].isDelivered {
		d.admitted = d.admitted[1:]
	}
}

// hasTurn reports whether the replies to all requests before c are in the output.
func (d *driver) hasTurn(c *Call) bool { return &d.admitted[0].reply == c.Members[0].Reply }

// The remaining methods implement Environment.

func (d *driver) NewCall() *Call              { return new(Call) }
func (d *driver) Unanswered() int             { return len(d.admitted) }
func (d *driver) ReplyBudget() int64          { return d.budget }
func (d *driver) SpareBytes() int             { return d.spareBytes }
func (d *driver) IsOverdrawn() bool           { return d.isOverdrawn }
func (d *driver) MayRetry(*Call) bool         { return !d.isForbidden }
func (d *driver) Slots() *ring.Table          { return d.slots }
func (d *driver) IsMember() bool              { return len(d.leads)+len(d.follows) > 0 }
func (d *driver) Leads(partition int) bool    { return slices.Contains(d.leads, partition) }
func (d *driver) Follows(partition int) bool  { return slices.Contains(d.follows, partition) }
func (d *driver) IsBeingWritten(int) bool     { return d.isBeingWritten }
func (d *driver) ClockAhead() time.Duration   { return 0 }
func (d *driver) Timeout() time.Duration      { return testTimeout }
func (d *driver) BulkWait(bool) time.Duration { return d.bulkWait }

func (d *driver) IsSlowToCompile(cmd *request.Command) bool { return string(cmd.Args[1]) == "huge" }

// WithSource pretends that the source of a script is the same as its digest.
func (d *driver) WithSource(evalsha *request.Command) (request.Command, bool) {
	eval := request.Command{Spec: types.Table().Find("eval"), Args: slices.Clone(evalsha.Args)}
	eval.Args[0] = []byte("EVAL")
	if evalsha.Spec.Flags&command.FlagReadOnly != 0 {
		eval.Spec = types.Table().Find("eval_ro")
		eval.Args[0] = []byte("EVAL_RO")
	}
	return eval, slices.Contains(d.knownScripts, string(evalsha.Args[1]))
}
