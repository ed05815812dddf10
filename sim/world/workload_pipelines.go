//go:build simulated

package world

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// pipelines is a workload that checks the ordering of pipelined requests. Several connections to
// client ports each push numbers onto their own lists, using commands or scripts, without waiting
// for replies. At the end, each list must contain its numbers exactly once and in order. If a push
// with an unknown outcome did not take effect, the push after it must not have taken effect either.
// One more connection only reads.
//
// Some pushes are followed by a SET of a new key in the same partition, and by an LLEN. The
// versions of those keys must increase, unless a SET overtook the FINISH of a transaction batch
// (see replicaChecker.duringBatch). Each LLEN must see all earlier pushes and no later ones.
//
// Half of the pushing connections mix plain commands with transactions and scripts whose first key
// may be in any partition.
type pipelines struct {
	w     *World
	lists []*pushedList
}

// A pushedList is a list that one connection fills in one round.
type pushedList struct {
	key    string
	pushes []*push // each push adds its own index as the element
	length int     // highest length seen in any reply
	// isUnproxied is true on the Redis Cluster port, where a pipeline continues after any error.
	isUnproxied bool
}

type push struct {
	sentAt time.Time
	group  int // the pushes in a group are sent in a single socket write
	reply  lincheck.Reply
	// marker is the key of the SET that follows the push. It is empty if the push is not followed
	// by a SET and an LLEN.
	marker string
	marked bool // whether the SET was acknowledged
	// ahead is the number of commands that are sent as part of this push but before the command
	// that returns its result. In a transaction, that final command is EXEC.
	ahead int
}

// These are the styles in which a connection can push.
const (
	plainPushes = iota
	scriptedPushes
	mixedPushes
)

const (
	pushGroups = 10
	pushGap    = 250 * time.Millisecond // maximum delay between two groups
	// pushTime is how long to wait for replies. It exceeds twice the timeout of a client port, so
	// that the client sees what happens after those timeouts.
	pushTime   = 12 * time.Second
	pushScript = "return redis.call('RPUSH', KEYS[1], ARGV[1])"
	// indirectScript pushes to a list that is not its first key, and that it may not have declared
	// at all.
	indirectScript = "redis.call('INCR', KEYS[1]) return redis.call('RPUSH', ARGV[1], ARGV[2])"
)

// mixedPush returns commands that push an element in a randomly chosen way.
func mixedPush(u *user, key, element string) [][]string {
	other := fmt.Sprint("beside-pushes-", u.rng.IntN(8))
	push := []string{"rpush", key, element}
	return pick(u.rng, [][][]string{
		{push},
		{{"eval", "return 1", "1", other}, {"eval", pushScript, "1", key, element}},
		{{"eval", indirectScript, "2", other, key, key, element}},
		{{"eval", indirectScript, "1", other, key, element}},
		{{"multi"}, push, {"exec"}},
		{{"multi"}, {"set", other, "0"}, push, {"exec"}},
	})
}

func (l *pipelines) run(ctx context.Context) {
	for i := range 4 {
		// Connection 0 sends plain pushes, connection 1 sends scripts, and the other two mix them.
		style := min(i, mixedPushes)
		l.w.newRedisUser(featurePipelines, i).start(ctx, func(ctx context.Context, u *user) { l.fill(ctx, u, style) })
	}
	l.w.newRedisUser(featurePipelines, 4).start(ctx, l.measure)
	l.w.newUser(featurePipelines, 5).start(ctx, putConcurrently)
}

// putConcurrently sends two concurrent native writes to the same key. They may share a log entry,
// but must receive different versions.
func putConcurrently(ctx context.Context, u *user) {
	var versions [2]uint64 // zero after an error
	var all sync.WaitGroup
	for i := range versions {
		all.Go(func() { versions[i], _ = u.client.Put(ctx, "contended", nil) })
	}
	all.Wait()
	if versions[0] != 0 && versions[0] == versions[1] {
		u.w.fail("two writes to the same key both received version %d", versions[0])
	}
}

// measure pipelines several reads of a list's length. No reply may be older than an earlier reply
// or than an acknowledged push.
func (l *pipelines) measure(ctx context.Context, u *user) {
	c := u.redis
	if len(l.lists) == 0 || c.connect(ctx) != nil {
		return
	}
	list := pick(u.rng, l.lists[max(len(l.lists)-8, 0):])
	minLength := list.length
	deadline, _ := ctx.Deadline()
	const reads = 6
	for range reads {
		c.write(deadline, list.lengthCommand(u)...)
		time.Sleep(time.Duration(u.rng.IntN(2)) * u.upTo(pushGap/10))
	}
	for i := 0; i < reads && c.conn != nil; i++ {
		reply := c.receive(deadline)
		switch {
		case strings.HasPrefix(reply.Error, "!MOVED"):
			l.w.fail("a client port redirected a read: %s", reply.Error)
		case reply.Outcome != lincheck.OK:
		case integer(reply.Got) < minLength:
			l.w.fail("the length of %s is %s, want at least %d", list.key, reply.Got, minLength)
		default:
			minLength = integer(reply.Got)
		}
	}
	list.length = max(list.length, minLength)
}

// fill sends all the pushes for a new list, and then reads their replies.
func (l *pipelines) fill(ctx context.Context, u *user, style int) {
	c := u.redis
	if c.connect(ctx) != nil {
		return
	}
	list := &pushedList{key: fmt.Sprintf("pushed-%d-%s", l.w.cfg.Seed%100, u.value())}
	prefixes := [][]string{{"rpush"}}
	if style == scriptedPushes { // only the proxy knows the script that EVALSHA refers to
		digest := c.do(ctx, "script", "load", pushScript+" -- "+list.key)
		if digest.Outcome != lincheck.OK {
			return
		}
		prefixes = [][]string{{"eval", pushScript, "1"}, {"evalsha", digest.Got, "1"}}
	}
	l.lists = append(l.lists, list)
	isolates := len(l.lists) == 3 && l.w.has(kindLinks) && u.rng.IntN(3) == 0 // only early in the run
	deadline := time.Now().Add(pushGroups*pushGap + pushTime)
	for group := range pushGroups {
		if isolates && group == 2 && !l.w.faultsEnded {
			l.isolate(c.to)
		}
		var commands []byte
		for range 1 + u.rng.IntN(4) {
			for _, args := range list.addPush(u, style, group, prefixes) {
				commands = resp.AppendCommand(commands, args)
			}
		}
		c.writeRaw(deadline, commands)
		time.Sleep(u.upTo(pushGap))
	}
	l.receiveReplies(c, list, deadline)
}

// addPush adds a push to the list and returns the commands to send for it. prefixes lists the
// possible command prefixes for a push.
func (list *pushedList) addPush(u *user, style, group int, prefixes [][]string) [][]string {
	element := fmt.Sprint(len(list.pushes))
	commands := [][]string{append(pick(u.rng, prefixes), list.key, element)}
	if style == mixedPushes {
		commands = mixedPush(u, list.key, element)
	}
	if u.rng.IntN(4) == 0 { // a long read between writes makes the connection serial
		commands = slices.Insert(commands, 0, []string{"lrange", list.key, "0", "0"})
	}
	p := &push{group: group, ahead: len(commands) - 1, sentAt: time.Now()}
	if style != scriptedPushes && u.rng.IntN(2) == 0 {
		p.marker = fmt.Sprintf("{%s}%0*d", list.key, u.rng.IntN(4), len(list.pushes)) // vary the key's length
		commands = append(commands, []string{"set", p.marker, "1"}, list.lengthCommand(u))
	}
	list.pushes = append(list.pushes, p)
	return commands
}

// lengthCommand returns a random command that reads the length of the list.
func (list *pushedList) lengthCommand(u *user) []string {
	if u.rng.IntN(4) == 0 {
		return []string{"eval_ro", "return redis.call('LLEN', KEYS[1])", "1", list.key}
	}
	return []string{"llen", list.key}
}

// receiveReplies reads the replies to all pushes of a list, and checks the lengths that they
// report.
func (l *pipelines) receiveReplies(c *redisConn, list *pushedList, deadline time.Time) {
	pushed := 0 // the length returned by the latest acknowledged push
	for i, p := range list.pushes {
		for range p.ahead {
			c.receive(deadline)
		}
		p.reply = c.receive(deadline)
		p.reply.Got = strings.Trim(p.reply.Got, "[OK ]") // EXEC returns [7] or [OK 7]
		// NOSCRIPT is a definite outcome, so redisReply returns it in Got.
		if strings.HasPrefix(p.reply.Got, "!NOSCRIPT") {
			// A leader that cannot reach the meta group asks the other nodes for the script, and gives
			// up after a second.
			if !l.w.has(kindLinks) || time.Since(p.sentAt) < time.Second {
				l.w.fail("%s: the proxy did not send the script's source", list.key)
			}
			p.reply.Outcome = lincheck.Failed
		}
		if p.reply.Outcome == lincheck.OK {
			pushed = integer(p.reply.Got)
			list.length = max(list.length, pushed)
		}
		l.w.countEvent(featurePipelines + ": " + string(p.reply.Outcome))
		if p.marker == "" {
			continue
		}
		p.marked = c.receive(deadline).Outcome == lincheck.OK
		seen := c.receive(deadline)
		if length := integer(seen.Got); seen.Outcome == lincheck.OK && (length < pushed || length > i+1) {
			l.w.fail("%s has length %d after the push of %d, which contradicts the acknowledged length %d "+
				"or includes a later push", list.key, length, i, pushed)
		}
	}
}

// isolate makes m's proxy lose the next requests that it forwards, and isolates m until the fault
// phase ends. This is needed because all other faults are shorter than the proxy's timeout.
func (l *pipelines) isolate(m *machine) {
	w := l.w
	w.countFault("proxy isolated")
	for _, other := range w.others(m) {
		from := m.address
		to := other.address
		w.changePath(from, to, cutPath)
		w.later(pushGap, func() { w.net.Reset(from, to) })
	}
}

func (l *pipelines) check(ctx context.Context) {
	u := l.w.newUser(featurePipelines, 0)
	for _, list := range l.lists {
		newest := 0
		for _, p := range list.pushes {
			if !p.marked {
				continue
			}
			got, ok := u.readEventually(ctx, list.key, "vega", "version", p.marker)
			if !ok {
				return
			}
			version := integer(strings.Trim(got, "[]"))
			passedBatch := slices.ContainsFunc(l.w.replicaChecker.duringBatch, func(entry string) bool {
				return strings.Contains(entry, p.marker)
			})
			if version == 0 || (version < newest && !passedBatch) {
				l.w.fail("%s has version %d, but an earlier write has version %d", p.marker, version, newest)
			}
			newest = version
		}
		got, ok := u.readEventually(ctx, list.key, "lrange", list.key, "0", "-1")
		if !ok {
			return
		}
		l.w.result.addToHash(list.key + got)
		if problem := list.problem(strings.Fields(strings.Trim(got, "[]"))); problem != "" {
			l.w.fail("%s is %s: %s", list.key, got, problem)
		}
	}
}

// problem explains why the given elements are inconsistent with the list's pushes and their
// replies. It returns "" if they are consistent.
func (list *pushedList) problem(elements []string) string {
	positions := map[int]int{} // position of each element, starting at 1
	for i, element := range elements {
		if positions[integer(element)] != 0 {
			return element + " was pushed twice"
		}
		positions[integer(element)] = i + 1
	}
	acknowledged := 0 // position of the latest acknowledged push
	for n, p := range list.pushes {
		position := positions[n]
		switch {
		case p.reply.Outcome == lincheck.OK && p.reply.Got != fmt.Sprint(position):
			return fmt.Sprintf("the push of %d returned %s, which is not its position", n, p.reply.Got)
		case p.reply.Outcome == lincheck.Failed && position != 0:
			return fmt.Sprintf("the push of %d took effect although it failed with %s", n, p.reply.Error)
		case position != 0 && position < acknowledged:
			return fmt.Sprintf("%d overtook an earlier push", n)
		case p.reply.Outcome == lincheck.OK:
			acknowledged = position
		}
		// Compare only within a group. A later group may have reached the proxy after the failure,
		// in which case it counts as a new pipeline.
		if n == 0 || position == 0 || list.pushes[n-1].group != p.group {
			continue
		}
		before := positions[n-1]
		previousErr := list.pushes[n-1].reply.Error
		isLost := before == 0 && strings.Contains(previousErr, "may or may not have taken effect")
		if before > position || (isLost && !list.isUnproxied) {
			return fmt.Sprintf("%d was pushed without its predecessor %d, which returned %q", n, n-1, previousErr)
		}
	}
	return ""
}
