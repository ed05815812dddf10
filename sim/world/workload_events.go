//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// keyspaceEvents is the workload that subscribes to keyspace events on every node and on a router.
// Every write uses new keys, so that its events can be recognized. An event is "owed" to a subscriber
// if its write was sent after the subscription was confirmed, and succeeded. The rules are:
//
//  1. No event is delivered more often than it occurred.
//  2. There are no gaps. If an owed event is missing, no event of a later write to the same slot is
//     delivered.
//  3. A subscriber that is still connected at the end has received every owed event.
//  4. A subscriber is disconnected only after a fault, or when replicas move.
type keyspaceEvents struct {
	w            *World
	router       *machine        // a fake machine that gives redisConn the router's address
	network      *simnet.Process // the subscribers' endpoint, whose links never suffer faults
	writer       *user
	events       []*keyEvent
	byName       map[string]*keyEvent // by key and event name
	listeners    []*eventListener
	bursts       int
	faultsBefore int
	stop         context.CancelFunc
}

// A keyEvent is an event that a write causes, count times, if it succeeds.
type keyEvent struct {
	key, name       string
	count           int
	sentAt, ackedAt time.Duration // ackedAt is zero unless the write is known to have succeeded
}

// An eventListener records what one subscriber connection has received.
type eventListener struct {
	server      *machine
	confirmedAt time.Duration
	open        bool
	got         map[*keyEvent]int
}

const (
	eventsRouterHost = "10.0.2.7"
	// eventsSetting enables the channels with key names, and the generic, string and expiry events.
	eventsSetting = "Kg$x"
	eventTags     = 8
	eventTTLMs    = "300"
	// A burst has twice as many bytes as a node keeps for readers that are not behind.
	burstEvents, burstKeyBytes = 2600, 1000
	maxEventBursts             = 2
)

func newKeyspaceEvents(w *World) *keyspaceEvents {
	return &keyspaceEvents{
		w: w, network: w.net.Start("10.0.9.7"), writer: w.newRedisUser(featureEvents, 0),
		router: &machine{address: eventsRouterHost, running: &processRun{ready: true}},
		byName: map[string]*keyEvent{}, faultsBefore: w.faultCount(),
	}
}

func (l *keyspaceEvents) run(ctx context.Context) {
	w := l.w
	untilChecked, stop := context.WithCancel(context.Background())
	l.stop = stop
	go w.runRouter(untilChecked, eventsRouterHost)
	go l.startListeners(untilChecked)
	l.writer.start(ctx, l.write)
	rng := w.cfg.random("events faults")
	for sleepAbout(ctx, rng, 3000) && w.has(kindLinks) {
		m := pick(rng, w.present())
		w.announce("router partitioned", m)
		w.cut(l.router, m, true, true)
	}
}

// write makes one or two random writes.
func (l *keyspaceEvents) write(ctx context.Context, u *user) {
	newKey := func(suffix string) string {
		return fmt.Sprintf("event{%d}%d%s", u.rng.IntN(eventTags), len(l.events), suffix)
	}
	a, b := newKey("a"), newKey("b")
	switch choice := u.rng.IntN(12); {
	case choice == 0 && l.bursts < maxEventBursts && !l.w.cfg.sendsBursts():
		l.bursts++
		l.w.countEvent("events: burst")
		key := newKey(strings.Repeat("-", burstKeyBytes))
		const script = "for i = 1, ARGV[1] do redis.call('INCR', KEYS[1]) end"
		l.send(ctx, []keyEvent{{key: key, name: "incrby", count: burstEvents}},
			"eval", script, "1", key, fmt.Sprint(burstEvents))
	case choice < 4:
		l.send(ctx, []keyEvent{{key: a, name: "set"}, {key: a, name: "expired"}}, "set", a, "v", "px", eventTTLMs)
	case choice < 8:
		if l.send(ctx, []keyEvent{{key: a, name: "set"}, {key: b, name: "set"}}, "mset", a, "v", b, "v") {
			l.send(ctx, []keyEvent{{key: a, name: "del"}, {key: b, name: "del"}}, "del", a, b)
		}
	default:
		l.send(ctx, []keyEvent{{key: a, name: "set"}}, "set", a, "v")
	}
}

// send executes a write that causes the given events, and reports whether it succeeded.
func (l *keyspaceEvents) send(ctx context.Context, events []keyEvent, command ...string) bool {
	for i := range events {
		e := &events[i]
		e.count = max(e.count, 1)
		e.sentAt = l.w.rec.Now()
		l.events = append(l.events, e)
		l.byName[e.key+" "+e.name] = e
	}
	if l.writer.redis.do(ctx, command...).Outcome != lincheck.OK {
		return false
	}
	for i := range events {
		events[i].ackedAt = l.w.rec.Now()
	}
	return true
}

// startListeners starts a subscriber on the router and on every machine, including later ones.
func (l *keyspaceEvents) startListeners(ctx context.Context) {
	for i := 0; ctx.Err() == nil; time.Sleep(beat) {
		for servers := append([]*machine{l.router}, l.w.machines...); i < len(servers); i++ {
			u := &user{worker: &worker{w: l.w, network: l.network}, rng: l.w.cfg.random(fmt.Sprint("listener ", i))}
			c := &redisConn{u: u, only: servers[i], port: clientPort}
			if c.only == l.router {
				c.port = routerPort
			}
			go u.repeat(ctx, func(request context.Context) { l.listen(ctx, request, c) })
		}
	}
}

// listen subscribes, and then records events until the connection is closed or ctx is done.
func (l *keyspaceEvents) listen(ctx, request context.Context, c *redisConn) {
	const pattern = "__keyspace@0__:event{*"
	defer c.close()
	if c.do(request, "psubscribe", pattern).Got != array("psubscribe", pattern, "1") {
		return
	}
	s := &eventListener{server: c.only, confirmedAt: l.w.rec.Now(), open: true, got: map[*keyEvent]int{}}
	l.listeners = append(l.listeners, s)
	go func() {
		for s.open && ctx.Err() == nil && !c.orphaned() {
			timeutil.Sleep(ctx, runningTick)
		}
		if s.open {
			c.close()
		}
	}()
	for reply := c.receive(time.Time{}); c.conn != nil; reply = c.receive(time.Time{}) {
		name := strings.TrimPrefix(reply.Got, "[pmessage "+pattern+" __keyspace@0__:")
		if e := l.byName[strings.TrimSuffix(name, "]")]; e != nil {
			s.got[e]++
			l.w.countEvent("events: delivered")
		}
	}
	s.open = false
	if ctx.Err() == nil {
		l.w.countEvent("events: disconnected")
		if l.undisturbed() {
			l.w.fail("events rule 4, no needless close: %v was closed without any fault", s)
		}
	}
}

// undisturbed reports whether nothing has happened that justifies a disconnect. Leader transfers do
// not, and neither do splits, unless there are enough nodes for replicas to move afterward.
func (l *keyspaceEvents) undisturbed() bool {
	c := &l.w.cfg
	disturbing := []string{
		featureMembers, featureSettings, featureAddresses, featureRolling, featureLongEntries, featureLasting,
	}
	if len(l.w.machines) > 3 {
		disturbing = append(disturbing, featureSplits, featureAutoSplits)
	}
	return c.Faults == "none" && l.w.faultCount() == l.faultsBefore && !l.w.buffersRanOut &&
		!slices.ContainsFunc(disturbing, c.uses)
}

func (s *eventListener) String() string {
	return fmt.Sprintf("the subscriber at %s, confirmed at %v,", s.server.address, s.confirmedAt)
}

func (e *keyEvent) String() string {
	return fmt.Sprintf("%q of %.30s (sent at %v)", e.name, e.key, e.sentAt)
}

func (e *keyEvent) tag() string { return e.key[:strings.Index(e.key, "}")] }

func (s *eventListener) lacks(e *keyEvent) bool {
	return e.ackedAt != 0 && e.sentAt > s.confirmedAt && s.got[e] < e.count
}

// check waits until every server has a subscriber and all open subscribers have received their events,
// including those of a last write, and then checks the other rules.
func (l *keyspaceEvents) check(ctx context.Context) {
	w := l.w
	defer l.stop()
	for _, server := range append(w.present(), l.router) {
		w.eventually(ctx, "subscribing to events on "+server.address, func() error {
			if !slices.ContainsFunc(l.listeners, func(s *eventListener) bool { return s.open && s.server == server }) {
				return errors.New("no subscription is confirmed")
			}
			return nil
		})
	}
	l.writer.redis.close()
	request, cancel := timeLimit(requestTimeout)
	defer cancel()
	l.write(request, l.writer)
	if w.has(kindClocks) {
		l.shortenTTLs(ctx)
	}
	w.eventually(ctx, "events rule 3, no silent loss: waiting for the events", func() error {
		for _, s := range l.listeners {
			if i := slices.IndexFunc(l.events, s.lacks); s.open && i >= 0 {
				return fmt.Errorf("%v is connected, but lacks %v", s, l.events[i])
			}
		}
		return nil
	})
	for _, s := range l.listeners {
		l.judge(s)
	}
}

// shortenTTLs makes the remaining keys expire soon. A key that was written while a clock was ahead
// would otherwise outlive the run, as it would in Redis.
func (l *keyspaceEvents) shortenTTLs(ctx context.Context) {
	for _, e := range l.events {
		isAwaited := slices.ContainsFunc(l.listeners, func(s *eventListener) bool { return s.open && s.lacks(e) })
		if e.name != "expired" || !isAwaited {
			continue
		}
		l.w.eventually(ctx, "shortening the TTL of "+e.key, func() error {
			request, cancel := timeLimit(requestTimeout)
			defer cancel()
			if reply := l.writer.redis.do(request, "pexpire", e.key, eventTTLMs, "lt"); reply.Outcome != lincheck.OK {
				return fmt.Errorf("the reply is %q", reply.Got)
			}
			return nil
		})
	}
}

// judge checks rules 1 and 2. A key expires at any time after its write, so rule 2 omits that event.
func (l *keyspaceEvents) judge(s *eventListener) {
	firstMissing := map[string]*keyEvent{} // by hash tag
	for _, e := range l.events {
		missing := firstMissing[e.tag()]
		switch {
		case s.got[e] > e.count:
			l.w.fail("events rule 1, no duplicate: %v received %v %d times", s, e, s.got[e])
			return
		case e.name == "expired":
		case missing != nil && s.got[e] > 0 && e.sentAt > missing.ackedAt:
			l.w.fail("events rule 2, no gap: %v lacks %v, but received %v", s, missing, e)
			return
		case missing == nil && s.lacks(e):
			firstMissing[e.tag()] = e
		}
	}
}
