//go:build simulated

package world

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// largeReplies is the workload of runs with small buffers. A crowd of clients pipelines requests
// to a router and to the nodes, and reads the replies late, so that requests are rejected, wait for
// memory and run again.
//
// Each round of a client has a journal, to which its scripts and transactions push numbers, and
// which is checked like the lists of the pipelines workload. Its reads return the journal's length.
// Its pops take large elements from a queue, and none of those may be lost or returned twice. A
// write to another key follows each pop, and must not become visible before it. At the end, no server
// may hold any memory for requests.
type largeReplies struct {
	w          *World
	router     *machine // a fake machine that gives redisConn the router's address
	stopRouter func()
	observer   *user // watches the pipelines of the other users
	rounds     []*crowdRound
}

type crowdRound struct {
	journal pushedList
	pushed  int // the journal's length after the latest acknowledged push
	// steps holds the requests of the round, in order.
	steps []crowdStep
	// queued and popped count the elements that the client has certainly added and received, and
	// mayHavePopped those of pops with an unknown outcome.
	queued, mayHavePopped int
	popped                []string
	// marker is the key that is set after the latest pop. overtaken is the element that was first in the
	// queue after that key had been seen.
	marker, overtaken string
}

// A crowdStep is a series of commands. record receives the reply to the last of them.
type crowdStep struct {
	commands [][]string
	record   func(lincheck.Reply)
}

const (
	crowdRouterHost = "10.0.2.3"
	// smallBuffers is the buffer limit of all nodes and routers in runs with small buffers.
	smallBuffers = 2 << 20
	// otherWorkloadsBuffers is added on nodes for the connections and scripts of other workloads.
	otherWorkloadsBuffers = 1 << 20
	// paddingKey holds a value of paddingBytes, which MGET repeats to make a reply large. paddedStream
	// has popCount entries of that size.
	paddingKey, paddedStream = "{crowd}padding", "{crowd}stream"
	paddingBytes             = 6000
	popCount                 = 4
	// crowdTime is how long to wait for the replies of a round. It exceeds the longest wait for memory.
	crowdTime = 45 * time.Second

	paddedPush   = "return {string.rep('x', ARGV[2]), redis.call('RPUSH', KEYS[1], ARGV[1])}"
	paddedLength = "return {string.rep('x', ARGV[1]), redis.call('LLEN', KEYS[1])}"
)

func (l *largeReplies) run(ctx context.Context) {
	var untilChecked context.Context
	untilChecked, l.stopRouter = context.WithCancel(context.Background())
	l.router = &machine{address: crowdRouterHost, running: &processRun{ready: true}}
	go l.w.runRouter(untilChecked, crowdRouterHost)
	l.observer = l.w.newUser(featureSmallBuffers, 9)
	l.addPadding(ctx)
	for i, port := range []string{routerPort, routerPort, routerPort, clientPort, clientPort, clientPort, clusterPort} {
		u := l.w.newUser(featureSmallBuffers, i).useRedis(port)
		if port == routerPort {
			u.redis.only = l.router
		}
		u.start(ctx, l.pipeline)
	}
	l.w.newUser(featureSmallBuffers, 7).start(ctx, l.sendNatively)
}

// addPadding writes the values that make replies large. If that fails, the replies are just smaller.
func (l *largeReplies) addPadding(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	u := l.w.newUser(featureSmallBuffers, 8)
	padding := strings.Repeat("x", paddingBytes)
	u.send(ctx, paddingKey, false, "set", paddingKey, padding)
	for range popCount {
		u.send(ctx, paddedStream, false, "xadd", paddedStream, "*", "padding", padding)
	}
}

// newRound returns an empty round. Half of the journals share the padding's partition, where a
// transaction needs no job.
func (l *largeReplies) newRound(u *user) *crowdRound {
	id := u.value()
	round := &crowdRound{journal: pushedList{key: pick(u.rng, []string{"{crowd}", "{crowd" + id + "}"}) + id}}
	l.rounds = append(l.rounds, round)
	return round
}

// pipeline sends the requests of a round in one write, and then reads their replies.
func (l *largeReplies) pipeline(ctx context.Context, u *user) {
	c := u.redis
	if c.connect(ctx) != nil {
		return
	}
	round := l.newRound(u)
	round.journal.isUnproxied = c.port == clusterPort
	for range 1 + u.rng.IntN(8) {
		pick(u.rng, []func(*user){round.addPush, round.addPush, round.addRead, round.addRead, round.addPop})(u)
	}
	var commands []byte
	for _, step := range round.steps {
		for _, args := range step.commands {
			commands = resp.AppendCommand(commands, args)
		}
	}
	deadline := time.Now().Add(crowdTime)
	c.writeRaw(deadline, commands)
	time.Sleep(u.upTo(time.Second / 4))
	if round.marker != "" && c.port != clusterPort {
		round.observe(ctx, l.observer)
	}
	time.Sleep(u.upTo(time.Second * 3 / 4))
	for _, step := range round.steps {
		var reply lincheck.Reply
		for range step.commands {
			reply = c.receive(deadline)
		}
		l.w.countEvent(featureSmallBuffers + ": " + string(reply.Outcome))
		if reply.Outcome != lincheck.OK && l.w.cfg.Faults == "none" && l.w.cfg.Features == featureSmallBuffers &&
			c.port != clusterPort {
			l.w.fail("a request for %s failed without any fault: %s", round.journal.key, reply.Error)
		}
		step.record(reply)
	}
	round.steps = nil
	if c.port == clusterPort || u.rng.IntN(4) == 0 {
		c.close()
	}
}

// sendNatively runs a few scripts through the router with the Go client.
func (l *largeReplies) sendNatively(ctx context.Context, u *user) {
	db, err := client.Open(ctx, client.Options{Addresses: []string{l.router.at(routerPort)}, Dial: u.network.DialContext})
	if err != nil {
		return
	}
	defer db.Close()
	viaRouter := &user{worker: &worker{w: l.w, client: db}}
	journal := &l.newRound(u).journal
	for i := range 3 {
		reply := viaRouter.send(ctx, journal.key, false, "eval", paddedPush, "1", journal.key, fmt.Sprint(i), paddedSize(u))
		reply.Got = lastWord(reply.Got)
		journal.pushes = append(journal.pushes, &push{group: i, reply: reply})
		if reply.Outcome != lincheck.OK {
			return
		}
	}
	time.Sleep(u.upTo(time.Second))
}

// paddedSize returns a reply size on either side of the lease that is always free.
func paddedSize(u *user) string { return fmt.Sprint(u.rng.IntN(100_000)) }

// mgetPadding returns a command that reads the padding up to n times.
func mgetPadding(u *user, n int) []string {
	return append([]string{"mget"}, slices.Repeat([]string{paddingKey}, 1+u.rng.IntN(n))...)
}

// lastWord returns the last element of a reply, however deeply it is nested.
func lastWord(reply string) string {
	reply = strings.TrimRight(reply, "]")
	return reply[strings.LastIndexAny(reply, "[ ")+1:]
}

func (r *crowdRound) addPush(u *user) {
	key := r.journal.key
	element := fmt.Sprint(len(r.journal.pushes))
	p := new(push)
	r.journal.pushes = append(r.journal.pushes, p)
	commands := pick(u.rng, [][][]string{
		{{"rpush", key, element}},
		{{"eval", paddedPush, "1", key, element, paddedSize(u)}},
		{{"multi"}, mgetPadding(u, 8), {"rpush", key, element}, {"exec"}},
	})
	r.steps = append(r.steps, crowdStep{commands, func(reply lincheck.Reply) {
		reply.Got = strings.Clone(lastWord(reply.Got))
		p.reply = reply
		if reply.Outcome == lincheck.OK {
			r.pushed = integer(reply.Got)
		}
	}})
}

func (r *crowdRound) addRead(u *user) {
	key := r.journal.key
	sent := len(r.journal.pushes)
	commands := pick(u.rng, [][][]string{
		{mgetPadding(u, 60), {"llen", key}},
		{{"xread", "block", "10", "streams", paddedStream, "0"}, {"llen", key}},
		{{"eval_ro", paddedLength, "1", key, fmt.Sprint(u.rng.IntN(300_000))}},
		{{"multi"}, mgetPadding(u, 60), {"llen", key}, {"exec"}},
	})
	r.steps = append(r.steps, crowdStep{commands, func(reply lincheck.Reply) {
		if length := integer(lastWord(reply.Got)); reply.Outcome == lincheck.OK && (length < r.pushed || length > sent) {
			u.w.fail("a read saw %d elements in %s, want %d to %d", length, key, r.pushed, sent)
		}
	}})
}

func (r *crowdRound) queue() string { return r.journal.key + "-queue" }

// addPop fills the queue with enough elements for two pops, so that a pop that runs twice loses some.
func (r *crowdRound) addPop(u *user) {
	for i := range 2 * popCount {
		element := u.value() + strings.Repeat("x", paddingBytes*(1-i/popCount)) // only the first half is large
		r.steps = append(r.steps, crowdStep{[][]string{{"rpush", r.queue(), element}}, func(reply lincheck.Reply) {
			if reply.Outcome == lincheck.OK {
				r.queued++
			}
		}})
	}
	count := fmt.Sprint(popCount)
	pop := pick(u.rng, [][]string{{"lpop", r.queue(), count}, {"blmpop", "0.1", "1", r.queue(), "left", "count", count}})
	r.steps = append(r.steps, crowdStep{[][]string{pop}, func(reply lincheck.Reply) {
		if reply.Outcome == lincheck.Unknown {
			r.mayHavePopped += popCount
		}
		elements := elementsOf(strings.Replace(reply.Got, r.queue(), "", 1))
		if reply.Outcome == lincheck.OK && slices.Contains(elements, r.overtaken) {
			u.w.fail("%s was set before an earlier pop took %s from %s", r.marker, r.overtaken, r.queue())
		}
		r.popped = append(r.popped, elements...)
	}})
	r.marker = "after-pop-" + u.value()
	r.steps = append(r.steps, crowdStep{[][]string{{"set", r.marker, "1"}}, func(lincheck.Reply) {}})
}

// observe looks at the queue if the write behind the round's last pop is visible.
func (r *crowdRound) observe(ctx context.Context, u *user) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if seen := u.send(ctx, r.marker, true, "get", r.marker); seen.Outcome != lincheck.OK || seen.Got != "1" {
		return
	}
	if first := u.send(ctx, r.queue(), true, "lindex", r.queue(), "0"); first.Outcome == lincheck.OK {
		r.overtaken = strings.Join(elementsOf(first.Got), "")
	}
}

// elementsOf returns the elements in a reply, without their padding.
func elementsOf(reply string) []string {
	return strings.Fields(strings.NewReplacer("nil", "", "[", "", "]", "", "x", "").Replace(reply))
}

func (l *largeReplies) check(ctx context.Context) {
	defer l.stopRouter()
	u := l.w.newUser(featureSmallBuffers, 0)
	for _, round := range l.rounds {
		key := round.journal.key
		journal, ok := u.readEventually(ctx, key, "lrange", key, "0", "-1")
		queue, isRead := u.readEventually(ctx, key, "lrange", round.queue(), "0", "-1")
		if !ok || !isRead {
			return
		}
		l.w.result.addToHash(key + journal)
		if problem := round.journal.problem(elementsOf(journal)); problem != "" {
			l.w.fail("%s is %s: %s", key, journal, problem)
		}
		all := slices.Sorted(slices.Values(append(elementsOf(queue), round.popped...)))
		if len(all)+round.mayHavePopped < round.queued || len(slices.Compact(slices.Clone(all))) < len(all) {
			l.w.fail("%s received %d elements, but %v were popped and %v remain", round.queue(), round.queued,
				round.popped, elementsOf(queue))
		}
	}
	l.checkBalance(&redisConn{u: u, only: l.router, port: routerPort})
	if l.w.workloads.standby != nil { // its requests for changes keep waiting on the nodes
		return
	}
	for _, m := range l.w.present() {
		l.checkBalance(&redisConn{u: u, only: m, port: clientPort})
	}
}

// checkBalance checks that a server soon holds no memory for requests, and that none is waiting.
// A request that fitted recently, but no longer does, may take most of budget.MaxWait to be rejected.
func (l *largeReplies) checkBalance(c *redisConn) {
	defer c.close()
	ctx, cancel := context.WithTimeout(context.Background(), budget.MaxWait)
	defer cancel()
	l.w.eventually(ctx, "freeing the memory for requests on "+c.only.address, func() error {
		request, cancel := timeLimit(time.Second)
		defer cancel()
		reply := c.do(request, "info", "memory")
		for _, field := range []string{"buffers_leased", "buffers_waiting"} {
			if _, rest, _ := strings.Cut(reply.Got, field+":"); !strings.HasPrefix(rest, "0\r") {
				return fmt.Errorf("%s is %.10q%s", field, rest, reply.Error)
			}
		}
		return nil
	})
}
