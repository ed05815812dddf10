//go:build faketime

package world

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// pipelines is a workload in which connections to client ports push numbers to lists of their own, with
// commands or with scripts, and do not wait for the replies. At the end, each list must have the numbers
// once and in their order, without a hole behind an unknown outcome. Another connection only reads.
//
// Some pushes are followed by a SET of a new key in the same partition, and by an LLEN. The versions of these
// keys must ascend, unless a SET has passed the FINISH of a batch (see replicaChecker.besideBatch). Each LLEN must
// have seen the earlier pushes and no later one.
//
// Half of the connections mix commands with transactions and scripts whose first keys are in any partition.
type pipelines struct {
	w     *World
	lists []*pushedList
}

// pushedList is a list that one connection fills in one round.
type pushedList struct {
	key    string
	pushes []*push // the element of each is its index
	length int     // the highest that a reply has shown
}

type push struct {
	group int // the pushes of a group are sent with one write
	reply history.Reply
	// marker is the key of the SET behind it; "": it is followed by no SET and no LLEN.
	marker string
	marked bool // the SET was acknowledged
	// ahead is the number of commands before it that belong to it. With MULTI, the push is EXEC.
	ahead int
}

// The ways in which a connection pushes.
const (
	plainPushes = iota
	scriptedPushes
	mixedPushes
)

const (
	pushGroups = 10
	pushGap    = 250 * time.Millisecond // between two groups, at most
	// pushTime is longer than two timeouts of a client port, so that the client sees what follows them.
	pushTime   = 12 * time.Second
	pushScript = "return redis.call('RPUSH', KEYS[1], ARGV[1])"
	// indirectScript has another first key, and need not declare its list.
	indirectScript = "redis.call('INCR', KEYS[1]) return redis.call('RPUSH', ARGV[1], ARGV[2])"
)

// mixedPush returns the commands that push an element in a random way.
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
		style := min(i, mixedPushes)
		l.w.newRedisUser(featurePipelines, i).start(ctx, func(ctx context.Context, u *user) { l.fill(ctx, u, style) })
	}
	l.w.newRedisUser(featurePipelines, 4).start(ctx, l.measure)
	l.w.newUser(featurePipelines, 5).start(ctx, putConcurrently)
}

// putConcurrently sends two native writes to one key. They may share a log entry, but not a version.
func putConcurrently(ctx context.Context, u *user) {
	var versions [2]uint64 // 0 after an error
	var all sync.WaitGroup
	for i := range versions {
		all.Go(func() { versions[i], _ = u.client.Put(ctx, "contended", nil) })
	}
	all.Wait()
	if versions[0] != 0 && versions[0] == versions[1] {
		u.w.fail("two writes to one key have both got the version %d", versions[0])
	}
}

// measure sends several reads of the length of one list. No reply may be older than an earlier one, or
// than an acknowledged push.
func (l *pipelines) measure(ctx context.Context, u *user) {
	c := u.redis
	if len(l.lists) == 0 || c.connect(ctx) != nil {
		return
	}
	list := pick(u.rng, l.lists[max(len(l.lists)-8, 0):])
	least := list.length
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
			l.w.fail("a client port has redirected a read: %s", reply.Error)
		case reply.Outcome != history.OK:
		case integer(reply.Got) < least:
			l.w.fail("%s has the length %s, after %d", list.key, reply.Got, least)
		default:
			least = integer(reply.Got)
		}
	}
	list.length = max(list.length, least)
}

// fill sends the pushes of a new list, and then reads their replies.
func (l *pipelines) fill(ctx context.Context, u *user, style int) {
	c := u.redis
	if c.connect(ctx) != nil {
		return
	}
	list := &pushedList{key: fmt.Sprintf("pushed-%d-%s", l.w.cfg.Seed%100, u.value())}
	ways := [][]string{{"rpush"}}
	if style == scriptedPushes { // only the proxy knows the second one
		digest := c.do(ctx, "script", "load", pushScript+" -- "+list.key)
		if digest.Outcome != history.OK {
			return
		}
		ways = [][]string{{"eval", pushScript, "1"}, {"evalsha", digest.Got, "1"}}
	}
	l.lists = append(l.lists, list)
	isolates := len(l.lists) == 3 && l.w.has(kindLinks) && u.rng.IntN(3) == 0 // early in the run
	deadline := time.Now().Add(pushGroups*pushGap + pushTime)
	for group := range pushGroups {
		if isolates && group == 2 && !l.w.faultsEnded {
			l.isolate(c.to)
		}
		var commands []byte
		for range 1 + u.rng.IntN(4) {
			for _, args := range list.addPush(u, style, group, ways) {
				commands = resp.AppendCommand(commands, args)
			}
		}
		c.writeRaw(deadline, commands)
		time.Sleep(u.upTo(pushGap))
	}
	l.receiveReplies(c, list, deadline)
}

// addPush adds a push to the list, and returns its commands. ways has the beginnings of commands that push.
func (list *pushedList) addPush(u *user, style, group int, ways [][]string) [][]string {
	element := fmt.Sprint(len(list.pushes))
	commands := [][]string{append(pick(u.rng, ways), list.key, element)}
	if style == mixedPushes {
		commands = mixedPush(u, list.key, element)
	}
	if u.rng.IntN(4) == 0 { // a long read between writes makes the connection serial
		commands = slices.Insert(commands, 0, []string{"lrange", list.key, "0", "0"})
	}
	p := &push{group: group, ahead: len(commands) - 1}
	if style != scriptedPushes && u.rng.IntN(2) == 0 {
		p.marker = fmt.Sprintf("{%s}%0*d", list.key, u.rng.IntN(4), len(list.pushes)) // of any length
		commands = append(commands, []string{"set", p.marker, "1"}, list.lengthCommand(u))
	}
	list.pushes = append(list.pushes, p)
	return commands
}

// lengthCommand returns one of the commands that read the length of the list.
func (list *pushedList) lengthCommand(u *user) []string {
	if u.rng.IntN(4) == 0 {
		return []string{"eval_ro", "return redis.call('LLEN', KEYS[1])", "1", list.key}
	}
	return []string{"llen", list.key}
}

// receiveReplies reads the replies to all pushes of a list, and checks the lengths in them.
func (l *pipelines) receiveReplies(c *redisConn, list *pushedList, deadline time.Time) {
	pushed := 0 // the length that the latest acknowledged push has returned
	for i, p := range list.pushes {
		for range p.ahead {
			c.receive(deadline)
		}
		p.reply = c.receive(deadline)
		p.reply.Got = strings.Trim(p.reply.Got, "[OK ]") // EXEC returns [7] or [OK 7]
		// NOSCRIPT is a definite answer, so redisReply puts it into Got.
		if strings.HasPrefix(p.reply.Got, "!NOSCRIPT") {
			l.w.fail("%s: the proxy has not sent the source of a script", list.key)
		}
		if p.reply.Outcome == history.OK {
			pushed = integer(p.reply.Got)
			list.length = max(list.length, pushed)
		}
		l.w.countEvent(featurePipelines + ": " + string(p.reply.Outcome))
		if p.marker == "" {
			continue
		}
		p.marked = c.receive(deadline).Outcome == history.OK
		seen := c.receive(deadline)
		if length := integer(seen.Got); seen.Outcome == history.OK && (length < pushed || length > i+1) {
			l.w.fail("%s has the length %d behind the push of %d, after %d", list.key, length, i, pushed)
		}
	}
}

// isolate lets the next requests of a client port get lost, and cuts it off until the faults end. Other
// faults are shorter than its timeout.
func (l *pipelines) isolate(m *machine) {
	w := l.w
	w.countFault("proxy cut off")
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
			passedBatch := slices.ContainsFunc(l.w.replicaChecker.besideBatch, func(entry string) bool {
				return strings.Contains(entry, p.marker)
			})
			if version == 0 || (version < newest && !passedBatch) {
				l.w.fail("%s has the version %d, but an earlier write has %d", p.marker, version, newest)
			}
			newest = version
		}
		got, ok := u.readEventually(ctx, list.key, "lrange", list.key, "0", "-1")
		if !ok {
			return
		}
		l.w.result.note(list.key + got)
		if problem := list.problem(strings.Fields(strings.Trim(got, "[]"))); problem != "" {
			l.w.fail("%s is %s: %s", list.key, got, problem)
		}
	}
}

// problem returns why the list must not have these elements, or "".
func (list *pushedList) problem(elements []string) string {
	places := map[int]int{} // from 1 on
	for i, element := range elements {
		if places[integer(element)] != 0 {
			return element + " was pushed twice"
		}
		places[integer(element)] = i + 1
	}
	acknowledged := 0 // the place of the latest acknowledged push
	for n, p := range list.pushes {
		place := places[n]
		switch {
		case p.reply.Outcome == history.OK && p.reply.Got != fmt.Sprint(place):
			return fmt.Sprintf("the push of %d has returned %s", n, p.reply.Got)
		case p.reply.Outcome == history.Failed && place != 0:
			return fmt.Sprintf("the push of %d has failed with %s", n, p.reply.Error)
		case place != 0 && place < acknowledged:
			return fmt.Sprintf("%d has overtaken an earlier push", n)
		case p.reply.Outcome == history.OK:
			acknowledged = place
		}
		// A later group may have reached the proxy after the failure, as a new pipeline.
		if n == 0 || place == 0 || list.pushes[n-1].group != p.group {
			continue
		}
		before := places[n-1]
		why := list.pushes[n-1].reply.Error
		if before > place || (before == 0 && strings.Contains(why, "may or may not have taken effect")) {
			return fmt.Sprintf("%d was pushed without %d before it, which has got %q", n, n-1, why)
		}
	}
	return ""
}
