package statemachine

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

var update = flag.Bool("update", false, "rewrite the expected output in testdata/participant")

// This test checks a group's behavior as a participant in two-phase commit. Each file in
// testdata/participant is a trace, which applies a sequence of entries to partition 0 and lists
// their expected results. The README.md in that directory explains the commands. Run with -update
// to regenerate the expected output.
func TestParticipant_MatchesTraces(t *testing.T) {
	if *update {
		if err := flag.Set("rewrite", "true"); err != nil {
			t.Fatal(err)
		}
	}
	datadriven.Walk(t, "testdata/participant", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		p := &participantTrace{t: t, now: traceStart}
		for i := range p.replicas {
			p.replicas[i] = tracedReplica{NewGroup(types.Table(), 1, State{}), newTable(t)}
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out []string
			for line := range strings.Lines(d.Input) {
				out = append(out, fmt.Sprintf("%-50s %s", strings.TrimSpace(line), p.run(strings.Fields(line))))
			}
			return strings.Join(out, "\n")
		})
	})
}

// traceStart is the time, in Unix milliseconds, that a trace calls log time 0.
const traceStart = 1_700_000_000_000

type tracedReplica struct {
	group *Group
	table *store.Table
}

// participantTrace runs a trace on a leader and a follower. After each entry, the follower restarts
// from a snapshot, which removes its expired keys. The two replicas must always have the same
// state.
type participantTrace struct {
	t        *testing.T
	replicas [2]tracedReplica
	now      int64
	stepBack bool
}

// run executes one line of a trace and returns its output.
func (p *participantTrace) run(words []string) string {
	leader := p.replicas[0]
	switch words[0] {
	case "clock":
		now := traceStart + int64(parseNumber(words[1]))
		p.stepBack = now < p.now
		p.now = now
		return p.apply(command.AppendClock(command.Begin(nil)))
	case "show":
		return p.show(leader)
	case "changes":
		return p.changes(words[1], parseNumber(words[2]))
	case "split":
		result := p.apply(command.AppendSplit(command.Begin(nil),
			command.Split{At: uint16(parseNumber(words[1])), Into: 9}))
		if fork := leader.group.Fork(); fork != nil {
			result += fmt.Sprintf("; the new partition has high %v and %d shared ids", fork.participant.high, len(fork.participant.shared))
		}
		return result
	case "watch":
		return p.apply(command.AppendWatch(command.Begin(nil), command.Watch{Key: words[1], Until: p.now + 60_000}))
	case "prepare", "finish", "fence":
		return p.apply(messageEntry(parseMessage(words, p.now)))
	}
	return p.apply(parseWrite(words, p.now))
}

func parseNumber(s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

// parseID parses a transaction ID of the form "epoch.counter".
func parseID(s string) txn.ID {
	epoch, counter, _ := strings.Cut(s, ".")
	return txn.ID{Epoch: parseNumber(epoch), Counter: parseNumber(counter)}
}

func messageEntry(m txn.Message) []byte {
	return command.AppendTransaction(command.Begin(nil), m.Append(nil))
}

// parseSession parses a sequence number such as "5", or "6>5" for write 6 with predecessor 5.
func parseSession(s string) (id command.Session) {
	// All writes share one session, whose ID starts with its creation time.
	binary.BigEndian.PutUint64(id.ID[:], traceStart)
	seq, after, follows := strings.Cut(s, ">")
	id.Seq = parseNumber(seq)
	if follows {
		id.After = parseNumber(after)
	}
	return id
}

// appendOp appends a command whose arguments are separated by colons, such as "set:a:1".
func appendOp(dst []byte, text string, now int64) []byte {
	args := bytes.Split([]byte(text), []byte(":"))
	switch string(args[0]) {
	case "flushall":
		return command.AppendFlush(dst, database.All)
	case "swapdb":
		return command.AppendSwap(dst, 0, 1)
	}
	spec, err := types.Table().Resolve(args)
	if err == nil {
		dst, err = spec.Encode(dst, args, now)
	}
	if err != nil {
		panic(err)
	}
	return dst
}

// parseWrite parses an ordinary write and returns its entry.
func parseWrite(words []string, now int64) []byte {
	entry := appendOp(command.Begin(nil), words[0], now)
	if len(words) > 1 {
		entry = command.SetSession(entry, parseSession(strings.TrimPrefix(words[1], "session=")))
	}
	return entry
}

// parseMessage parses a "prepare", "finish" or "fence" line into a two-phase commit message.
func parseMessage(words []string, now int64) txn.Message {
	switch words[0] {
	case "fence":
		return &txn.Fence{Epoch: parseNumber(words[1])}
	case "finish":
		m := &txn.Finish{ID: parseID(words[1]), Commit: words[2] == "commit"}
		m.Epoch = m.ID.Epoch
		if len(words) > 3 {
			m.Epoch = parseNumber(strings.TrimPrefix(words[3], "epoch="))
		}
		return m
	}
	m := &txn.Prepare{ID: parseID(words[1]), Participants: []int{0, 1}}
	body := command.NewCommit(command.MaxValueBytes, clusterversion.V1)
	var ops []byte
	count := 0
	empty := true
	// The remaining words describe the Prepare:
	//
	//	whole        lock all keys
	//	with=N       the other participant is partition N
	//	after=N      vote no unless the Prepare directly follows index N
	//	lastslot=N   vote no if a split has moved slot N
	//	session=N    store the reply 42 for write N of the session
	//	a@N          vote no unless key a has version N
	//	set:a:1      a command to execute on commit
	for _, word := range words[2:] {
		name, value, _ := strings.Cut(word, "=")
		key, version, checks := strings.Cut(word, "@")
		switch {
		case word == "whole":
			m.AllKeys = true
			continue
		case name == "with":
			m.Participants[1] = int(parseNumber(value))
		case name == "after":
			m.AfterIndex = parseNumber(value)
		case name == "lastslot":
			m.LastSlot = uint16(parseNumber(value))
		case name == "session":
			body.Once(parseSession(value), []byte(":42\r\n"))
		case checks:
			body.Check([]byte(key), parseNumber(version))
		default:
			ops = appendOp(ops, word, now)
			count++
		}
		empty = false
	}
	if !empty {
		body.Execute(now, ops, count)
		m.Body = body.Entry()
	}
	return m
}

// apply applies an entry to both replicas and returns a description of the result.
func (p *participantTrace) apply(entry []byte) string {
	command.SetTimestamp(entry, p.now)
	if p.stepBack {
		command.StepBack(entry, p.now)
	}
	leader := p.replicas[0]
	follower := &p.replicas[1]
	if LogTime(leader.group.appliedTime).Behind(p.now) {
		command.MarkClockJump(entry)
	}
	index := leader.group.State().Index + 1
	text := "ok"
	_, isMessage := command.TransactionOf(entry)
	err := leader.group.Apply(leader.table, index, 1, entry, resultFunc(func(r *command.Result) {
		switch {
		case isMessage:
			text = describeReply(p.t, r.Bytes)
		case r.Status != 0:
			text = r.Status.String()
		case r.Kind == command.ResultReply:
			text = fmt.Sprintf("%q", r.Bytes)
		}
	}))
	if err != nil && !IsRejected(err) {
		p.t.Fatal(err)
	}
	if err != nil {
		text = "refused: " + err.Error()
	}
	// A step back of the clock stays pending until an ordinary entry has been applied.
	p.stepBack = p.stepBack && (err != nil || isMessage)
	if got := follower.group.Apply(follower.table, index, 1, entry, nil); got != err {
		p.t.Errorf("index %d: Apply returned %v on the follower, but %v on the leader", index, got, err)
	}
	p.restart(follower)
	if got, want := p.show(*follower), p.show(leader); got != want ||
		!bytes.Equal(follower.group.AppendState(nil), leader.group.AppendState(nil)) {
		p.t.Errorf("index %d: the replicas have diverged: follower %s, leader %s", index, got, want)
	}
	return fmt.Sprintf("%2d  %s", index, text)
}

// restart replaces a replica with one that is restored from its snapshot. Like a real snapshot, it
// omits the keys that have expired by the snapshot's time.
func (p *participantTrace) restart(r *tracedReplica) {
	state := r.group.State()
	group, err := RestoreGroup(types.Table(), 1, state, r.group.AppendState(nil))
	if err != nil {
		p.t.Fatal(err)
	}
	loaded := newTable(p.t)
	view := r.table.NewView()
	defer view.Close()
	loaded.SetTime(state.Timestamp)
	for entries := view.Next(nil); len(entries) > 0; entries = view.Next(entries) {
		expired := func(e store.Entry) bool { return command.Expired(e.ExpireAt, state.Timestamp) }
		if err := loaded.LoadAll(slices.DeleteFunc(entries, expired)); err != nil {
			p.t.Fatal(err)
		}
	}
	*r = tracedReplica{group, loaded}
}

// describeReply formats an encoded txn.Reply for the trace's output.
func describeReply(t *testing.T, encoded []byte) string {
	reply, err := txn.DecodeReply(encoded)
	if err != nil {
		t.Fatal(err)
	}
	text := reply.Verdict.String()
	if reply.Participants != nil {
		text += fmt.Sprintf(", pending %v in %v", reply.Pending, reply.Participants)
	}
	if reply.Shared != nil {
		text += fmt.Sprint(", shared ", reply.Shared)
	}
	return text
}

// show lists a replica's keys, their versions, and the locks.
func (p *participantTrace) show(r tracedReplica) string {
	var items []string
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		cursor = r.table.Scan(cursor, 100, func(e *store.Entry) {
			db, key := database.Split(e.Key)
			item := fmt.Sprintf("%s@%d", key, e.Version)
			if e.Kind == store.KindString {
				item += "=" + string(e.Value)
			}
			if db != 0 {
				item = fmt.Sprintf("db%d/%s", db, item)
			}
			items = append(items, item)
		})
	}
	slices.Sort(items)
	text := fmt.Sprint("    ", items)
	if l := r.group.Locks(); l != nil {
		var locked, written []string
		for _, key := range []string{"a", "b", "c", "d"} {
			if l.HasKey([]byte(key)) {
				locked = append(locked, key)
			}
			if l.Writes([]byte(key)) {
				written = append(written, key)
			}
		}
		text += fmt.Sprintf("; %v stops writes of %v, reads of %v", l.ID, locked, written)
	}
	return text
}

// changes lists the changes to a watched key, starting at index from.
func (p *participantTrace) changes(key string, from uint64) string {
	found, ok := p.replicas[0].group.Changes(key, false, wire.WatchPosition{Index: from}, 1<<20)
	if !ok {
		return "    unknown: the client must read the key again"
	}
	var items []string
	for _, body := range found.Bodies {
		var c wire.Change
		if _, err := c.Decode(body); err != nil {
			p.t.Fatal(err)
		}
		kind := map[wire.ChangeType]string{wire.ChangePut: "put", wire.ChangeDelete: "delete", wire.ChangeClear: "clear"}[c.Type]
		items = append(items, fmt.Sprintf("%s@%d", kind, c.At.Index))
	}
	return fmt.Sprint("    ", items)
}
