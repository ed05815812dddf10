//go:build simulated

package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// messages is the publish/subscribe workload. Every node and one router each have two subscribers,
// and the publishers move between the servers. Scripts and transactions that publish a message also
// append its number to a list, so at the end the lists show which of them committed and in what
// order. The rules are in check_pubsub.go.
type messages struct {
	w      *World
	router *machine // a fake machine that gives redisConn the router's address
	// network is the subscribers' network endpoint. Its links never suffer faults, so the
	// subscribers notice a closed connection immediately.
	network       *simnet.Process
	publishers    []*user
	sent          []*message // indexed by message number
	subscriptions []*subscription
	attempts      []*subscription // also includes those that were never confirmed
	faultsBefore  int             // number of faults injected before the workload started
	stop          context.CancelFunc
}

// A message is one attempt to publish. Its payload is its number, to which a script appends the
// length of its list.
type message struct {
	number     int
	connection string // the publisher's connection
	form       string // how it was published
	sharded    bool
	list       string // the key that its script or transaction appends to, if any
	position   int    // final position in that list, starting at 1; zero if absent
	count      int    // the number of subscribers in the reply
	calm       bool   // whether it was acknowledged in a healthy cluster; see messages.calm
	sentAt     time.Duration
	ackedAt    time.Duration // zero if the publisher received an error or no reply
	seenAt     time.Duration // when a subscriber first received it, or zero
}

// A subscription records what one subscriber connection has received.
type subscription struct {
	name                 string
	server               *machine
	sharded, open        bool
	beganAt, confirmedAt time.Duration
	serverStartedAt      time.Duration   // when its node started; for a router, see allRestartedAt
	allRestartedAt       time.Duration   // see messages.oldestStart
	leftAt               time.Duration   // when the subscriber closed the connection itself, or zero
	repliedAt            time.Duration   // when it last received the reply to a script, or zero
	calmAt               time.Duration   // the last tick at which the cluster was still healthy
	ticks                []time.Duration // one per runningTick while it was open and its server was running
	got                  []delivery
}

type delivery struct {
	*message
	announced int // the list position in the payload, or zero
	at        time.Duration
}

const (
	pubsubRouterHost = "10.0.2.2"
	runningTick      = 100 * time.Millisecond
	announcedLists   = 3
	// burstBuffers is each node's buffer limit in runs with bursts. A burst is twice as large as the
	// eighth of it that a node uses to retain messages.
	burstBuffers = 4 << 20
	// announceScript appends to its last key and publishes a message. Passing a second key makes it
	// span partitions, and passing a third argument makes it fail.
	announceScript = `if KEYS[2] then redis.call('INCR', KEYS[1]) end
		local position = redis.call('RPUSH', KEYS[#KEYS], ARGV[2])
		local count = redis.call(ARGV[1], 'news', ARGV[2] .. ':' .. position)
		if ARGV[3] then error('failed on purpose') end
		return count`
)

func (c *Config) sendsBursts() bool {
	return c.uses(featureBursts) && (c.uses(featurePubSub) || c.uses(featureRolling))
}

func announcedList(i int) string { return fmt.Sprint("announced-", i) }

func newMessages(w *World) *messages {
	l := &messages{w: w, network: w.net.Start("10.0.9.2")}
	l.router = &machine{address: pubsubRouterHost, running: &processRun{ready: true}}
	l.faultsBefore = l.w.faultCount()
	l.publishers = []*user{w.newUser(featurePubSub, 0)}
	for i, port := range []string{routerPort, clientPort, clientPort, clusterPort} {
		l.publishers = append(l.publishers, w.newUser(featurePubSub, i+1).useRedis(port))
	}
	// Publisher 0 uses the Go client, and publisher 1 uses the router's port.
	l.publishers[1].redis.only = l.router
	return l
}

func (l *messages) run(ctx context.Context) {
	w := l.w
	untilChecked, stop := context.WithCancel(context.Background())
	l.stop = stop
	go w.runRouter(untilChecked, pubsubRouterHost)
	go l.startSubscribers(untilChecked)
	for _, u := range l.publishers {
		u.start(ctx, l.publish)
	}
	rng := w.cfg.random("pubsub faults")
	for sleepAbout(ctx, rng, 1000) {
		m := pick(rng, w.present())
		allReady := !slices.ContainsFunc(w.present(), func(m *machine) bool { return !m.ready() })
		switch {
		case w.has(kindLinks):
			w.announce("router partitioned", m)
			for _, from := range pick(rng, [][]*machine{{m}, w.present()}) {
				w.cut(l.router, from, true, true)
			}
		case w.cfg.uses(featureRolling) && allReady && timeutil.Sleep(ctx, time.Second):
			w.log.Info("OPERATOR graceful restart", "machine", m.number)
			w.countEvent("pubsub: graceful restart")
			m.restart()
		}
	}
}

// graceful reports whether the run has so far been free of anything that would justify
// disconnecting a subscriber.
func (l *messages) graceful() bool {
	c := &l.w.cfg
	// A restart can leave too few nodes with a history if it coincides with a change of the members.
	losesHistory := c.uses(featureMembers) && (c.uses(featureSingle) || c.uses(featureRolling))
	disturbs := losesHistory || c.uses(featureAddresses) || c.uses(featureLongEntries)
	return c.Faults == "none" && l.w.faultCount() == l.faultsBefore && !disturbs
}

// steady reports whether the run is graceful and the same nodes have been running throughout. After
// a lasting fault, a node may still be reconnecting when the workload starts.
func (l *messages) steady() bool {
	c := &l.w.cfg
	return l.graceful() && !c.uses(featureRolling) && !c.uses(featureMembers) && !c.uses(featureLasting)
}

// calm reports whether the run has so far been free of anything that would justify an error, a delay
// or an inexact count. Overlapping bursts can exhaust a node's buffers, which publishers may notice.
func (l *messages) calm() bool {
	return l.steady() && !(l.w.cfg.sendsBursts() && l.w.buffersRanOut)
}

// publish pipelines up to three messages and then reads the replies. Sometimes it follows them with
// a burst on a channel that has no subscribers.
func (l *messages) publish(ctx context.Context, u *user) {
	c := u.redis
	if c == nil {
		m := l.newMessage("the Go client")
		m.form = "Publish"
		if count, err := u.client.Publish(ctx, "news", fmt.Append(nil, m.number)); err == nil {
			l.acknowledge(m, int(count))
		}
		return
	}
	if u.rng.IntN(8) == 0 {
		c.close()
	}
	if c.connect(ctx) != nil {
		return
	}
	var pipeline []byte
	var awaited []*message // one per reply; nil except for a message's last reply
	for range 1 + u.rng.IntN(3) {
		m := l.newMessage(fmt.Sprintf("connection %d.%d to %s", slices.Index(l.publishers, u), c.dials, c.to.at(c.port)))
		for _, command := range m.chooseCommands(u) {
			pipeline = resp.AppendCommand(pipeline, command)
			awaited = append(awaited, nil)
		}
		awaited[len(awaited)-1] = m
	}
	if l.w.cfg.sendsBursts() && u.rng.IntN(40) == 0 {
		l.w.countEvent("pubsub: burst")
		if c.to != l.router && l.calm() && u.rng.IntN(2) == 0 {
			l.delayRouter()
		}
		for range burstBuffers / 4 / usualLimit {
			pipeline = resp.AppendCommand(pipeline, []string{"publish", "burst", strings.Repeat("x", usualLimit)})
			awaited = append(awaited, nil)
		}
	}
	deadline, _ := ctx.Deadline()
	c.writeRaw(deadline, pipeline)
	for _, m := range awaited {
		received := c.receive(deadline)
		reply := received.Got
		last := reply[strings.LastIndexAny(reply, "[ ")+1:] // EXEC returns an array
		count, err := strconv.Atoi(strings.TrimSuffix(last, "]"))
		if m != nil && err == nil && !strings.Contains(reply, "!") {
			l.acknowledge(m, count)
		} else if m != nil && m.form == "command" && l.calm() {
			l.w.fail("pubsub rule 8, no needless error: %v returned %+v", m, received)
		}
	}
}

// delayRouter briefly delays the router's requests, so that a burst replaces the nodes' whole
// history between two of its pulls. The delay is far below every timeout, and is not a fault.
func (l *messages) delayRouter() {
	const delay = 50 * time.Millisecond
	// The router's first subscription adds a new channel, which is not protected from a burst.
	if !slices.ContainsFunc(l.subscriptions, func(s *subscription) bool { return s.server == l.router }) {
		return
	}
	l.w.countEvent("pubsub: burst during a router's delay")
	for _, m := range l.w.present() {
		time.AfterFunc(delay, l.w.changePath(l.router.address, m.address, simnet.Path{Latency: delay}))
	}
}

func (l *messages) newMessage(connection string) *message {
	m := &message{number: len(l.sent), connection: connection, sentAt: l.w.rec.Now()}
	l.sent = append(l.sent, m)
	return m
}

func (l *messages) acknowledge(m *message, count int) {
	l.w.countEvent("pubsub: " + m.form)
	m.ackedAt = l.w.rec.Now()
	m.count = count
	m.calm = l.calm()
}

// chooseCommands picks a random way to publish m, and returns the commands to send.
func (m *message) chooseCommands(u *user) [][]string {
	verb := pick(u.rng, []string{"publish", "publish", "spublish"})
	number := strconv.Itoa(m.number)
	list := announcedList(u.rng.IntN(announcedLists))
	other := fmt.Sprint("beside-messages-", u.rng.IntN(8))
	publish := []string{verb, "news", number}
	push := []string{"rpush", list, number}
	multi, exec := []string{"multi"}, []string{"exec"}
	form := pick(u.rng, []struct {
		name, list string
		commands   [][]string
	}{
		{"command", "", [][]string{publish}},
		{"command", "", [][]string{publish}},
		{"keyless script", "", [][]string{{"eval", "return redis.call(ARGV[1], 'news', ARGV[2])", "0", verb, number}}},
		{"keyless transaction", "", [][]string{multi, publish, exec}},
		{"script", list, [][]string{{"eval", announceScript, "1", list, verb, number}}},
		{"script with two keys", list, [][]string{{"eval", announceScript, "2", other, list, verb, number}}},
		{"failing script", list, [][]string{{"eval", announceScript, "1", list, verb, number, "fail"}}},
		{"transaction", list, [][]string{multi, push, publish, exec}},
		{"transaction with two keys", list, [][]string{multi, {"incr", other}, push, publish, exec}},
		{"watched transaction", list, [][]string{{"watch", list}, multi, push, publish, exec}},
	})
	m.sharded = verb == "spublish"
	m.form = form.name
	m.list = form.list
	return form.commands
}

// startSubscribers starts two subscribers on the router and on every machine, including machines
// that join later. The second subscriber starts after a delay, while messages are already being
// published.
func (l *messages) startSubscribers(ctx context.Context) {
	for i := 0; ctx.Err() == nil; time.Sleep(beat) {
		for servers := append([]*machine{l.router}, l.w.machines...); i < 2*len(servers); i++ {
			u := &user{worker: &worker{w: l.w, network: l.network}, rng: l.w.cfg.random(fmt.Sprint("subscriber ", i))}
			server := servers[i/2]
			delay := time.Duration(i%2) * u.upTo(3*time.Second)
			time.AfterFunc(delay, func() { u.repeat(ctx, func(request context.Context) { l.listen(ctx, request, u, server) }) })
		}
	}
}

// listen subscribes on server, using the request context as the timeout. It then records messages
// until the connection is closed or ctx is done. Some subscribers leave after a few seconds, so that
// their successors subscribe during faults, and some also send scripts.
func (l *messages) listen(ctx, request context.Context, u *user, server *machine) {
	c := &redisConn{u: u, only: server, port: pick(u.rng, []string{clientPort, clusterPort})}
	if server == l.router {
		c.port = routerPort
	}
	defer c.close()
	command := pick(u.rng, [][]string{{"subscribe", "news"}, {"psubscribe", "n*"}, {"ssubscribe", "news"}})
	// A node cannot tell whether a burst that it has discarded matches a router's new channel, so such
	// a subscription may disconnect the router's subscribers. Keep to one channel, to check rule 6 there.
	keepsChannel := server == l.router && l.w.cfg.sendsBursts() && l.graceful()
	if keepsChannel {
		command = []string{"subscribe", "news"}
	}
	s := &subscription{server: server, sharded: command[0] == "ssubscribe", beganAt: l.w.rec.Now()}
	s.allRestartedAt = l.oldestStart()
	s.serverStartedAt = s.allRestartedAt
	if server != l.router && server.running != nil {
		s.serverStartedAt = server.running.startedAt
	}
	if l.graceful() {
		s.allRestartedAt = s.serverStartedAt // without faults, no message is forgotten before it has spread
	}
	sendsScripts := c.port != clusterPort && u.rng.IntN(8) == 0
	if sendsScripts && c.do(request, "hello", "3").Outcome != lincheck.OK {
		return
	}
	l.attempts = append(l.attempts, s)
	if c.do(request, command...).Got != array(command[0], command[1], "1") {
		return
	}
	s.name = fmt.Sprintf("subscriber %d (%s at %s)", len(l.subscriptions), command[0], server.at(c.port))
	s.confirmedAt = l.w.rec.Now()
	s.open = true
	l.subscriptions = append(l.subscriptions, s)
	if sendsScripts {
		go c.overlapScripts()
	}
	// A subscriber that leaves is replaced, so limit their number in a long run.
	leaves := u.rng.IntN(3) == 0 && len(l.subscriptions) < 100 && !keepsChannel
	lifetime := u.upTo(5 * time.Second)
	go func() {
		defer c.close()
		for timeutil.Sleep(ctx, runningTick) && s.open && !c.orphaned() {
			if leaves && l.w.rec.Now() > s.confirmedAt+lifetime {
				s.leftAt = l.w.rec.Now()
				return
			}
			// A standalone node holds messages back until the writes before them are on its disk.
			awaitsDisk := len(l.w.present()) == 1 && time.Now().Before(l.w.present()[0].disk.stallUntil)
			if !c.run.paused && !awaitsDisk {
				s.ticks = append(s.ticks, l.w.rec.Now())
			}
			if l.calm() {
				s.calmAt = l.w.rec.Now()
			}
		}
	}()
	reply := c.receive(time.Time{})
	for ; c.conn != nil; reply = c.receive(time.Time{}) {
		if strings.HasPrefix(reply.Got, "[") { // anything else is a script's reply or an error
			l.record(s, reply.Got)
		} else {
			s.repliedAt = l.w.rec.Now()
		}
	}
	s.open = false
	serverStays := server.ready() && server.running == c.run && !server.leaving
	// Publishers do not wait for a node that has only just started, so it may miss a whole burst.
	mustStay := l.steady() || (l.graceful() && !l.w.cfg.sendsBursts())
	if ctx.Err() == nil && s.leftAt == 0 && serverStays && mustStay {
		l.w.fail("pubsub rule 6, no needless close: %s was closed without any fault: %+v", s.name, reply)
	}
}

// oldestStart returns the time at which the longest-running node started. All nodes have restarted since.
func (l *messages) oldestStart() time.Duration {
	oldest := l.w.rec.Now()
	for _, m := range l.w.machines {
		if m.running != nil {
			oldest = min(oldest, m.running.startedAt)
		}
	}
	return oldest
}

// overlapScripts sends scripts for longer than calmSilenceLimit, so quickly that the connection
// always has one in flight.
func (c *redisConn) overlapScripts() {
	for end := time.Now().Add(calmSilenceLimit * 3 / 2); time.Now().Before(end) && c.conn != nil; {
		c.write(end.Add(requestTimeout), "eval", "return redis.call('INCR', KEYS[1])", "1", "subscriber-scripts")
		time.Sleep(2 * time.Millisecond)
	}
}

func (l *messages) record(s *subscription, push string) {
	_, payload, _ := strings.Cut(strings.TrimSuffix(push, "]"), " news ")
	number, announced, _ := strings.Cut(payload, ":")
	n, err := strconv.Atoi(number)
	if err != nil || n >= len(l.sent) || l.sent[n].sharded != s.sharded {
		l.w.fail("pubsub: %s received %s, which was not published on its channel", s.name, push)
		return
	}
	position, _ := strconv.Atoi(announced)
	l.sent[n].seenAt = cmp.Or(l.sent[n].seenAt, l.w.rec.Now())
	s.got = append(s.got, delivery{l.sent[n], position, l.w.rec.Now()})
	l.w.countEvent("pubsub: delivered")
}

// check waits until every server has a subscriber and every publisher can publish again, and then
// checks the rules.
func (l *messages) check(ctx context.Context) {
	w := l.w
	for _, server := range append(w.present(), l.router) {
		w.eventually(ctx, "subscribing on "+server.address, func() error {
			if !slices.ContainsFunc(l.subscriptions, func(s *subscription) bool { return s.open && s.server == server }) {
				return errors.New("no subscription is confirmed")
			}
			return nil
		})
	}
	for _, u := range l.publishers {
		// A request to a machine that has lost power would use up a whole timeout, and a few of
		// those would exhaust the deadline that all publishers share.
		if u.redis != nil && u.redis.orphaned() {
			u.redis.close()
		}
		w.eventually(ctx, "publishing", func() error {
			request, cancel := timeLimit(requestTimeout)
			defer cancel()
			next := len(l.sent)
			l.publish(request, u)
			if next == len(l.sent) || l.sent[next].ackedAt == 0 {
				return fmt.Errorf("publisher %d did not receive a successful reply", slices.Index(l.publishers, u))
			}
			return nil
		})
	}
	awaitsMessage := func(s *subscription) bool {
		return s.open && slices.ContainsFunc(l.sent, func(m *message) bool { return s.isOwed(m) && s.indexOf(m) < 0 })
	}
	for end := time.Now().Add(silenceLimit + time.Second); time.Now().Before(end); time.Sleep(beat) {
		if !slices.ContainsFunc(l.subscriptions, awaitsMessage) {
			break
		}
	}
	time.Sleep(beat) // wait for possible duplicates
	l.stop()
	if l.readPositions() {
		l.judge()
	}
}

// readPositions reads the lists and sets each message's position. It reports whether the reads
// succeeded.
func (l *messages) readPositions() bool {
	ctx, cancel := l.w.liveness()
	defer cancel()
	for i := range announcedLists {
		numbers, ok := l.publishers[0].readEventually(ctx, announcedList(i), "lrange", announcedList(i), "0", "-1")
		if !ok {
			return false
		}
		for index, number := range strings.Fields(strings.Trim(numbers, "[]")) {
			l.sent[integer(number)].position = index + 1
		}
	}
	return true
}
