package pipeline

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/retry"
	"github.com/prakashpandey/vegadb/internal/types"
)

// failer reports failures to rapid, which prints the seed.
type failer struct {
	testing.TB
	rapid *rapid.T
}

func (f failer) Fatalf(format string, args ...any) { f.rapid.Fatalf(format, args...) }

// simulation is one run of the randomized test.
type simulation struct {
	*driver
	random    *rand.Rand
	faultRate float64
	all       []*testRequest // indexed by number - 1

	network []*attempt // attempts that may still reach a node
	events  []func()   // results and other events that are about to reach the pipeline
	turns   []*Call    // calls that wait for their turn

	// The remaining fields are the state of the cluster.
	stored     map[forward.Key]storedReply // the keys have no Acknowledged
	acked      map[wire.SessionID]uint64
	executions []*testRequest          // the writes that have taken effect, in order
	latest     map[int]int             // number of the latest write in each partition
	fetching   map[string]int          // steps until a woken client has fetched its element
	hasScript  bool                    // the nodes have the source of the script "plain"
	outcomes   map[int]*forward.Result // the final result of each request, without its reply
	observed   map[int]int             // for each read, the number of the latest write that it saw
}

// attempt is a call as a node receives it.
type attempt struct {
	request.Request
	members   []*testRequest
	partition int
	// reportTo is the call that waits for the result, or nil if the proxy has given up on the attempt.
	reportTo *Call
}

type storedReply struct {
	result   forward.Result
	observed map[int]int
	asJob    bool
}

// A node lets a bundle with a key return a medium reply, but not a large one.
const mediumReply, largeReply = 200 << 10, 300 << 10

// templates holds the requests of the random pipelines. K and L are keys, and N is the request's number.
var templates = []string{
	"SET K N", "GET K", "HGETALL K", "RPUSH K N", "SADD K N", "DEL K", "LPOP K N", "MSET K N L N", "MGET K L",
	"EVAL plain 1 K", "EVALSHA plain 1 K", "EVAL crossing 1 K", "EVAL_RO plain 1 K", "MULTI SET K N, SET L N",
	"MULTI GET K, GET L", "PUBLISH channel N", "LRANGE K 0 -1", "DBSIZE",
	"EVAL plain 1 K large", "EVAL_RO plain 1 K large", "MULTI GET K, ZRANGE K 0 -1", "SET K large GET",
}

func newSimulation(t testing.TB, seed uint64) *simulation {
	s := &simulation{driver: newDriver(t, seed), random: rand.New(rand.NewPCG(seed, 1)),
		stored: map[forward.Key]storedReply{}, acked: map[wire.SessionID]uint64{}, latest: map[int]int{},
		fetching: map[string]int{}, outcomes: map[int]*forward.Result{}, observed: map[int]int{}}
	s.faultRate = pick(s.random, 0, 0.02, 0.1, 0.4)
	s.knownScripts = pick(s.random, nil, []string{"plain"})
	s.leads = pick(s.random, nil, []int{0}, []int{1, 2})
	s.maxPipelineBytes = pick[int64](s.random, 500, 1<<20)
	s.spareBytes = pick(s.random, 0, 1<<20)
	s.onAction = s.perform
	s.onLocalRead = func(r *testRequest) {
		s.outcomes[r.number] = new(forward.Result)
		s.observed[r.number] = s.latest[s.partitionsOf(r)[0]]
	}
	// A pipeline of a few kinds of request has longer streams and bundles than a mix of everything.
	var kinds []string
	for range 1 + s.random.IntN(5) {
		kinds = append(kinds, pick(s.random, templates...))
	}
	keys := []string{"b", "c", "{c}2", "d", "a"}[:1+s.random.IntN(5)]
	for n := range 1 + s.random.IntN(pick(s.random, 20, 150, 400)) {
		fill := strings.NewReplacer(" K", " "+pick(s.random, keys...), " L", " "+pick(s.random, keys...),
			" N", " "+strconv.Itoa(n+1))
		text := fill.Replace(pick(s.random, kinds...))
		// A longer reply among short ones exceeds the share that its call was given.
		if strings.HasPrefix(text, "EVAL_RO") && s.random.IntN(8) == 0 {
			text += " medium"
		}
		s.all = append(s.all, s.add(text))
	}
	return s
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// take removes an element from a list, usually the oldest.
func take[T any](s *simulation, list *[]T) T {
	i := 0
	if s.random.IntN(4) == 0 {
		i = s.random.IntN(len(*list))
	}
	element := (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return element
}

func (s *simulation) isFaulty() bool { return s.random.Float64() < s.faultRate }

func (s *simulation) run() {
	const maxSteps = 200_000
	for step := 0; len(s.input)+len(s.admitted) > 0; step++ {
		if step == maxSteps {
			s.t.Fatalf("request %d has made no progress", s.admitted[0].number)
		}
		s.feed()
		s.step()
		s.act()
		s.checkMemory()
	}
	// Abandoned attempts may arrive at any later time.
	for len(s.network) > 0 {
		s.execute(take(s, &s.network))
	}
	s.checkIdle()
	s.checkResults()
	s.checkOrder()
}

// step makes one thing happen.
func (s *simulation) step() {
	for key := range s.fetching {
		s.fetching[key]--
	}
	if i := slices.IndexFunc(s.turns, s.hasTurn); i >= 0 {
		c := s.turns[i]
		s.turns = slices.Delete(s.turns, i, i+1)
		s.pipeline.Resume(s.now, c)
		return
	}
	deadline := s.pipeline.Deadline()
	switch {
	case len(s.network) > 0 && (len(s.events) == 0 || s.random.IntN(2) == 0):
		s.transmit(take(s, &s.network))
	case len(s.events) > 0:
		take(s, &s.events)()
	case !deadline.IsZero():
		s.now = slices.MaxFunc([]time.Time{deadline, s.now}, time.Time.Compare)
		s.pipeline.Tick(s.now)
	case len(s.admitted) > 0:
		s.t.Fatalf("request %d is pending, but nothing will ever happen", s.admitted[0].number)
	}
}

func (s *simulation) perform(action Action) {
	c := action.Call
	switch action.Kind {
	case Send, Execute, Run:
		s.network = append(s.network, s.decode(c))
	case AwaitTurn:
		s.turns = append(s.turns, c)
	case AwaitMemory:
		s.events = append(s.events, func() {
			c.Result = forward.Result{}
			if s.isFaulty() {
				s.now = slices.MaxFunc([]time.Time{c.WaitUntil, s.now}, time.Time.Compare)
				c.Result = forward.Failure(wire.Busy, "waited too long")
			}
			s.pipeline.Resume(s.now, c)
		})
	case Prepare:
		s.events = append(s.events, func() {
			for _, key := range c.ProbeKeys {
				delete(s.fetching, string(key))
			}
			s.pipeline.Resume(s.now, c)
		})
	case Deliver:
		for _, member := range c.Members {
			r := &c.Result
			s.outcomes[s.requests[member.Reply].number] = &forward.Result{Status: r.Status, Reason: r.Reason}
		}
	}
}

// decode passes a call through the real format, as if it were sent to another node.
func (s *simulation) decode(c *Call) *attempt {
	a := &attempt{partition: c.Partition, reportTo: c}
	header := new(wire.Request)
	c.SetHeader(header)
	a.SetFrame(header)
	decoder := forward.Decoder{Commands: types.Table()}
	if _, err := decoder.Decode(&a.Request, slices.Clone(c.Encode())); err != nil {
		s.t.Fatalf("the call cannot be decoded: %v", err)
	}
	for _, member := range c.Members {
		a.members = append(a.members, s.requests[member.Reply])
	}
	return a
}

// transmit decides the fate of an attempt.
func (s *simulation) transmit(a *attempt) {
	c := a.reportTo
	if c == nil {
		s.execute(a)
		return
	}
	var result forward.Result
	var observed map[int]int
	if s.isFaulty() && !c.Delegated {
		result = s.fault(a)
	} else {
		reply := s.execute(a)
		result = reply.result
		observed = reply.observed
	}
	size := len(result.Reply)
	mayOverdraw := c.MayHaveWritten()
	switch {
	case c.MustDiscard(size) && size <= c.Need:
		s.t.Fatalf("the reply to %s is discarded although memory was reserved for it", describe(a.members[0]))
	case c.MustDiscard(size):
		result = forward.Shortage(size)
		observed = nil
	case size < largeReply, size <= max(c.Need, c.ReplyLimit, s.spareBytes):
	case c.MayDiscard(size):
		result = forward.Shortage(size)
		observed = nil
	case !mayOverdraw && size > budget.Prompt*len(c.Members):
		s.t.Fatalf("%s has a reply of %d bytes, but neither a lease nor a reservation", describe(a.members[0]), size)
	}
	s.events = append(s.events, func() {
		if result.Outcome == retry.TimedOutSent {
			s.now = s.now.Add(testTimeout)
		}
		for number, write := range observed {
			s.observed[number] = write
		}
		c.Result = result
		s.pipeline.Receive(s.now, c)
	})
}

// fault returns the result of an attempt that goes wrong.
func (s *simulation) fault(a *attempt) forward.Result {
	switch s.random.IntN(4) {
	case 0:
		return forward.Result{Effect: wire.NotExecuted, Status: wire.Unavailable, Outcome: retry.LostUnsent}
	case 1:
		status := pick(s.random, wire.NotLeader, wire.Unavailable, wire.Busy, wire.Loading, wire.MemoryLimit,
			wire.SessionExpired, wire.Timeout)
		return forward.Failure(status, "rejected")
	}
	// The proxy gets no answer. The attempt is lost, or it reaches the node now, later or both.
	a.reportTo = nil
	if s.random.IntN(2) == 0 {
		s.execute(a)
	}
	if s.random.IntN(2) == 0 && a.Retryable {
		s.network = append(s.network, a)
	}
	lost := forward.Result{Effect: wire.MaybeExecuted, Status: wire.Unavailable, Outcome: retry.LostSent}
	timedOut := forward.Result{Effect: wire.MaybeExecuted, Status: wire.Timeout, Outcome: retry.TimedOutSent}
	return pick(s.random, lost, lost, lost, lost, timedOut, forward.Failure(wire.UnknownOutcome, "deposed"))
}

// execute is what the cluster does with an attempt that reaches it.
func (s *simulation) execute(a *attempt) storedReply {
	reject := func(status wire.Status, reason wire.Reason) storedReply {
		result := forward.Failure(status, "rejected")
		result.Reason = reason
		return storedReply{result: result}
	}
	id := a.Session.ID
	key := forward.Key{Session: id, Sequence: a.Session.Seq}
	s.acked[id] = max(s.acked[id], a.Session.Acked)
	earlier, isRetry := s.stored[key]
	predecessor, hasRun := s.stored[forward.Key{Session: id, Sequence: a.Session.After}]
	mayFollow := hasRun && predecessor.result.Reason != wire.MissingScript
	switch {
	case a.Retryable && key.Sequence <= s.acked[id] && a.reportTo != nil:
		s.t.Fatalf("request %d was sent with an acknowledged key", a.members[0].number)
	case a.Retryable && key.Sequence <= s.acked[id]:
		return reject(wire.SessionExpired, wire.NoReason)
	case isRetry && earlier.asJob != a.AsksForJob:
		s.t.Fatalf("request %d changed its form under one idempotency key", a.members[0].number)
	case isRetry:
		return earlier
	case a.NamesPredecessor && (!mayFollow || a.Session.After <= s.acked[id]):
		return reject(wire.Busy, wire.NoReason)
	case s.needsCoordinator(a) && !a.ForCoordinator:
		return reject(wire.NeedsCoordinator, wire.NoReason)
	case a.AwaitsHandover && s.removesAwaitedElement(a) && a.Bundled:
		return reject(wire.TooLarge, wire.NoReason)
	case a.AwaitsHandover && s.removesAwaitedElement(a):
		return reject(wire.Busy, wire.Handover)
	case a.Bundled && a.DeclaresWrite && s.replyBytes(a) > request.MaxBundleReplyBytes:
		return reject(wire.TooLarge, wire.NoReason)
	case a.ReplyLease > 0 && int64(s.replyBytes(a)) > a.ReplyLease:
		return storedReply{result: forward.Shortage(s.replyBytes(a))}
	}
	reply := s.apply(a)
	// A large reply is stored only if the request has had an effect.
	if a.Retryable && (a.MayWrite() || len(reply.result.Reply) <= request.MaxStreamedReplyBytes) {
		s.stored[key] = reply
	}
	return reply
}

// apply executes the requests in an attempt.
func (s *simulation) apply(a *attempt) storedReply {
	reply := storedReply{result: forward.Result{Outcome: retry.Replied}, observed: map[int]int{}, asJob: a.AsksForJob}
	first := a.Commands[0]
	s.hasScript = s.hasScript || first.Spec.Has(command.ScriptBySource)
	size := s.replyBytes(a)
	switch {
	case first.Spec.Has(command.ScriptByDigest) && !s.hasScript:
		reply.result.Reason = wire.MissingScript
		if a.Form != request.Single { // the error is an ordinary reply, so only the test has to know
			reply.result.Reason = wire.WorkLimit
		}
		return reply
	case a.ReplyLimit > 0 && int64(size) > a.ReplyLimit:
		reply.result.Reason = wire.ReplyLimit
		return reply
	case s.faultRate == 0 && s.removesAwaitedElement(a):
		s.t.Fatalf("request %d removed an element before the blocked client had it", a.members[0].number)
	}
	reply.result.Reply = sharedReply[:min(size, len(sharedReply))]
	for _, r := range a.members {
		partitions := s.partitionsOf(r)
		if !r.MayWrite() {
			if len(partitions) > 0 {
				reply.observed[r.number] = s.latest[partitions[0]]
			}
			continue
		}
		s.executions = append(s.executions, r)
		for _, partition := range partitions {
			s.latest[partition] = r.number
		}
		// A client is blocked on b, and needs a moment to fetch its element.
		if strings.HasPrefix(r.text, "RPUSH b ") && len(a.members) == 1 {
			s.fetching["b"] = s.random.IntN(10)
		}
	}
	return reply
}

// sharedReply provides the bytes of all replies. It is never modified.
var sharedReply = make([]byte, 32*largeReply)

func (s *simulation) replyBytes(a *attempt) (size int) {
	for _, r := range a.members {
		size += 5
		if strings.Contains(r.text, " 0 -1") || strings.Contains(r.text, " large") {
			size += largeReply - 5
		} else if strings.HasSuffix(r.text, " medium") {
			size += mediumReply - 5
		}
	}
	return size
}

func (s *simulation) needsCoordinator(a *attempt) bool {
	_, spans := a.Locate(s.slots)
	isCrossing := func(cmd request.Command) bool { return slices.Contains(resp.Words(cmd.Args), "crossing") }
	return (spans && !a.OnlyReads()) || slices.ContainsFunc(a.Commands, isCrossing)
}

func (s *simulation) removesAwaitedElement(a *attempt) bool {
	return s.fetching["b"] > 0 && slices.ContainsFunc(a.members, func(r *testRequest) bool { return r.text == "DEL b" })
}

func (s *simulation) partitionsOf(r *testRequest) (partitions []int) {
	for key := range r.Keys() {
		partitions = append(partitions, s.slots.Of(key))
	}
	return partitions
}

// checkMemory checks that the replies that wait for an earlier one stay near the budget.
func (s *simulation) checkMemory() {
	held := 0
	for _, r := range s.admitted {
		held += r.replyBytes
	}
	if limit := 2*int(s.budget) + 2*largeReply; held > limit && !s.streamsLargeReplies() {
		s.t.Fatalf("%d bytes of replies are waiting, want at most %d", held, limit)
	}
}

// streamsLargeReplies reports whether a large reply has been stored for a stream. The partition limits
// such replies, which the model does not.
func (s *simulation) streamsLargeReplies() bool {
	for _, reply := range s.stored {
		if len(reply.result.Reply) >= largeReply {
			return true
		}
	}
	return false
}

// checkIdle checks that the pipeline holds nothing once all replies have been delivered.
func (s *simulation) checkIdle() {
	p := s.pipeline
	if p.Pending() != 0 || p.load.bytes != 0 || !p.Deadline().IsZero() {
		s.t.Fatalf("%d requests and %d bytes are pending until %v, want none", p.Pending(), p.load.bytes, p.Deadline())
	}
	if session := p.shared.sessions.current; session != nil && session.Outstanding() > 0 {
		s.t.Fatalf("%d idempotency keys were never released", session.Outstanding())
	}
	p.Trim()
}

// checkResults checks that no result claims more than is true, and that reads are in order.
func (s *simulation) checkResults() {
	counts := map[*testRequest]int{}
	for _, r := range s.executions {
		counts[r]++
	}
	lastSuccess := map[int]int{} // number of the latest successful write in each partition
	for _, r := range s.all {
		outcome := s.outcomes[r.number]
		succeeded := outcome.Status == wire.OK && outcome.Reason == wire.NoReason
		isWrong := counts[r] > 1 || (r.MayWrite() && outcome.Status != wire.UnknownOutcome && (counts[r] == 1) != succeeded)
		switch {
		case isWrong:
			s.t.Fatalf("%s was executed %d times, and its status is %v", describe(r), counts[r], outcome.Status)
		case outcome.Status == wire.NotLeader, outcome.Status == wire.NeedsCoordinator, outcome.Reason == wire.ReplyLimit:
			s.t.Fatalf("%s received %v for reason %d", describe(r), outcome.Status, outcome.Reason)
		case s.faultRate == 0 && outcome.Status != wire.OK:
			s.t.Fatalf("%s failed with %v without any fault", describe(r), outcome.Status)
		case !succeeded:
			continue
		}
		for i, partition := range s.partitionsOf(r) {
			if r.MayWrite() {
				lastSuccess[partition] = r.number
			} else if saw := s.observed[r.number]; i == 0 && (saw > r.number || saw < lastSuccess[partition]) {
				s.t.Fatalf("%s saw write %d, want %d", describe(r), saw, lastSuccess[partition])
			}
		}
	}
}

// checkOrder checks guarantees 1, 2, 3 and 5 in the package comment.
func (s *simulation) checkOrder() {
	for i, first := range s.executions {
		for _, second := range s.executions[i+1:] {
			if second.number < first.number && s.mustPrecede(second, first) {
				s.t.Fatalf("%s overtook %s", describe(first), describe(second))
			}
		}
	}
}

// mustPrecede reports whether the write earlier has to take effect before the write later.
func (s *simulation) mustPrecede(earlier, later *testRequest) bool {
	a := routeOf(&earlier.Request, s.slots)
	b := routeOf(&later.Request, s.slots)
	push := later.FirstSpec().Pushes
	followsOtherKind := push != command.NoPush && push != earlier.FirstSpec().Pushes
	// An attempt that the proxy has given up on may reach its partition at any time.
	mayBeRejected := earlier.WritesAndReturnsData() && s.outcomes[earlier.number].Status != wire.UnknownOutcome
	return a.partition == b.partition || a.scope < 0 || b.scope < 0 || followsOtherKind || mayBeRejected
}

func describe(r *testRequest) string { return fmt.Sprintf("request %d (%s)", r.number, r.text) }
