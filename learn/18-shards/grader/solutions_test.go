//go:build integration || long

package grader

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file tests the grader itself, using an alternative solution into which one bug at a time can
// be injected. The grader must accept the correct version, and must name the right rule for each
// bug.
//
// A solution has three components. A group is the state machine of a Raft group. It serves Get and
// Append for its shards, and replies WrongGroup for the others. A mover transfers a shard by
// sending Freeze to the source (which stops serving the shard and returns its data), Install to the
// destination, and Drop to the source. It records the move and the shards' owners in the register,
// a shared compare-and-swap variable. A client retries each request until the owner executes it. To
// recognize those retries, a shard stores a session for each client: the sequence number and result
// of its latest Append.
//
// A plan is a schedule of requests and faults. simulator.Find runs a list of plans, and returns the
// first run that breaks a rule, or nil.

// mistakes maps each bug that can be switched on in the alternative solution to the rule that the
// grader must report for it.
var mistakes = map[bug]string{
	"keeps data in a global variable":      groups.RuleReplay,
	"is not deterministic":                 groups.RuleReplay,
	"adopts the map of Install":            groups.RuleSharing,
	"clears the map that it has returned":  groups.RuleSharing,
	"sends to group 0":                     groups.RuleAddress,
	"overwrites instead of appending":      RuleServe,
	"serves every shard":                   RuleOneOwner,
	"serves again after Drop":              RuleOneOwner,
	"has no sessions":                      RuleOnce,
	"recognizes only the latest Append":    RuleOnce,
	"replies to a retry with a new value":  RuleOnce,
	"records a Get in the session":         RuleOnce,
	"lets a Get advance the session":       RuleOnce,
	"caches WrongGroup":                    RuleRejected,
	"copies before freezing":               RuleFreeze,
	"reads a frozen shard":                 RuleFreeze,
	"deletes on Freeze":                    RuleFreeze,
	"leaves the sessions behind":           RuleTransfer,
	"hides the old copy without deleting":  RuleDelete,
	"keeps the old sessions":               RuleDelete,
	"replies OK to Freeze after Drop":      RuleDelete,
	"installs again":                       RuleRepeat,
	"freezes again":                        RuleRepeat,
	"drops again":                          RuleRepeat,
	"blocks all writes during a move":      RuleOthers,
	"freezes all shards":                   RuleOthers,
	"client waits for any move":            RuleOthers,
	"never moves":                          RuleRecord,
	"replaces a move in progress":          RuleRecord,
	"moves a shard to its owner":           RuleRecord,
	"drops at the destination":             RuleFollow,
	"installs the data of an earlier move": RuleInstall,
	"remembers data across a crash":        RuleInstall,
	"drops without waiting for Install":    RuleDrop,
	"publishes the owner first":            RuleComplete,
	"completes any move of the same shard": RuleComplete,
	"never drops":                          RuleComplete,
	"finishes only its own moves":          RuleSucceed,
	"does not understand Dropped":          RuleSucceed,
	"mover never retries":                  RuleSucceed,
	"retries with a new sequence number":   RuleRetry,
	"reuses a sequence number":             RuleRetry,
	"takes WrongGroup for a result":        RuleLinearizable,
	"accepts a late reply":                 RuleLinearizable,
	"reloads only after WrongGroup":        RuleProgress,
	"client never retries":                 RuleProgress,
	"never reloads the configuration":      RuleProgress,
}

func TestGrade_NamesTheRuleThatEachMistakeBreaks(t *testing.T) {
	for mistake, rule := range mistakes {
		t.Run(string(mistake), func(t *testing.T) {
			result := simulator.Find(plansFor(rule), mistake.solution().Build)
			if result == nil {
				t.Fatal("the grader accepted this buggy solution")
			}
			if result.Rule != rule {
				t.Errorf("the verdict is %q (%s); want %q", result.Rule, result.Detail, rule)
			}
			// The student sees the failing run as a diagram, which must be short enough to read.
			if rows := strings.Count(result.Story(1000), "\n"); rows == 0 || rows > 45 {
				t.Errorf("the diagram has %d rows; want 1 to 45. It ends with:\n%s", rows, result.Story(12))
			}
		})
	}
}

// plansFor returns the plans that should catch a violation of rule. To save time, it skips the
// parts before the one that introduces the rule, except in the long test suite.
func plansFor(rule string) []simulator.Plan {
	// A rule's text starts with its number. Rules 1 to 9 are for groups, 10 to 15 for movers, and
	// 16 to 18 for clients. The rules from package groups have no number and yield 0.
	number, _ := strconv.Atoi(strings.Split(rule, ".")[0])
	// The argument 5 is the number of random plans that each part adds to its scripted ones.
	parts := parts(5, simulator.Short)
	first := 0
	switch {
	case number >= 16, rule == groups.RuleAddress:
		first = 2
	case number >= 10:
		first = 1
	}
	// suite.Size returns its first argument normally, and its second in the long test suite.
	return slices.Concat(parts[suite.Size(first, 0):]...)
}

// The alternative solution without any bug must pass. Each part of grading includes 5 random runs,
// or 300 in the long test suite.
func TestGrade_AcceptsADifferentDesign(t *testing.T) {
	longest := suite.Size(simulator.Long, simulator.Longest)
	if result := Grade(bug("").solution(), suite.Size(5, 300), longest); result != nil {
		t.Errorf("the grader rejected a correct solution: %s\n%s\n%s", result.Rule, result.Detail, result.Story(40))
	}
}

func TestPage_HasAMistakeForEachRule(t *testing.T) {
	page, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	caught := map[string]bool{}
	for _, rule := range mistakes {
		number, _, _ := strings.Cut(rule, ".")
		caught[number] = true
	}
	// In the README, each rule is a numbered list item that starts with bold text.
	rules := regexp.MustCompile(`(?m)^(\d+)\. \*\*`).FindAllStringSubmatch(string(page), -1)
	if len(rules) == 0 {
		t.Fatal("the page has no numbered rules")
	}
	for _, rule := range rules {
		if !caught[rule[1]] {
			t.Errorf("no mistake breaks rule %s", rule[1])
		}
	}
}

// bug selects a mistake in the alternative solution. The empty string selects the correct version.
//
// The alternative solution deliberately differs from the reference solution. Its group keeps all
// keys in one map, removes a frozen shard from that map, and records every step of every move. Its
// mover publishes the new owner before Drop, and its client caches the configuration. Both drivers
// send only on every third Tick.
type bug string

func (b bug) solution() Solution {
	// These variables simulate the global variables of a buggy solution.
	values := map[string]string{}
	frozen := map[int]shards.Data{}
	calls := 0
	return Solution{
		NewGroup: func(owned []int) Group {
			g := &flatGroup{
				bug: b, calls: &calls, values: map[string]string{}, sessions: map[[2]int]shards.Session{},
				outbox: map[int]shards.Data{}, seen: map[[2]int]bool{}, wrong: map[[2]int]bool{},
			}
			if b == "keeps data in a global variable" {
				clear(values)
				g.values = values
			}
			for _, shard := range owned {
				g.owns[shard] = true
			}
			return g
		},
		NewMover: func(r shards.Register) Mover {
			m := &eagerMover{bug: b, register: r, frozen: map[int]shards.Data{}, done: map[[2]int]bool{}}
			if b == "remembers data across a crash" {
				m.frozen = frozen
			}
			return m
		},
		NewClient: func(id int, r shards.Register) Client {
			return &cachingClient{bug: b, id: id, register: r, config: r.Load()}
		},
	}
}

// flatGroup is the group of the alternative solution. It keeps the keys of all its shards in one
// map, and moves a frozen shard's data to outbox. The calls, wrong and leftover fields exist only
// for injected bugs.
type flatGroup struct {
	bug      bug
	calls    *int
	owns     [shards.Count]bool
	values   map[string]string
	sessions map[[2]int]shards.Session // by shard and client
	outbox   map[int]shards.Data       // by shard
	seen     map[[2]int]bool           // by move and kind
	wrong    map[[2]int]bool           // by client and sequence number
	leftover any
}

func (g *flatGroup) Apply(op shards.Op) shards.Reply {
	if op.Kind == shards.Get || op.Kind == shards.Append {
		return g.serve(op)
	}
	step := [2]int{op.Move, int(op.Kind)}
	repeatBugs := map[shards.Kind]bug{
		shards.Freeze: "freezes again", shards.Install: "installs again", shards.Drop: "drops again",
	}
	// A correct group executes each step of a move only once. The three bugs above also execute a
	// duplicate.
	again := g.bug == repeatBugs[op.Kind] && (op.Kind != shards.Freeze || g.owns[op.Shard])
	if !g.seen[step] || again {
		g.seen[step] = true
		g.move(op)
	}
	switch {
	case op.Kind != shards.Freeze:
		return shards.Reply{Status: shards.OK}
	case g.seen[[2]int{op.Move, int(shards.Drop)}] && g.bug != "replies OK to Freeze after Drop":
		return shards.Reply{Status: shards.Dropped}
	}
	data := g.outbox[op.Shard]
	if g.bug == "deletes on Freeze" {
		delete(g.outbox, op.Shard)
	}
	return shards.Reply{Status: shards.OK, Data: data}
}

func (g *flatGroup) move(op shards.Op) {
	switch op.Kind {
	case shards.Freeze:
		g.outbox[op.Shard] = g.extract(op.Shard)
		// A correct group stops serving the shard here.
		g.owns[op.Shard] = g.bug == "copies before freezing"
		if g.bug == "freezes all shards" {
			clear(g.owns[:])
		}
	case shards.Install:
		g.owns[op.Shard] = true
		maps.Copy(g.values, op.Data.Values)
		if g.bug == "adopts the map of Install" && len(op.Data.Values) > 0 {
			maps.Copy(op.Data.Values, g.values)
			g.values = op.Data.Values
		}
		for client, session := range op.Data.Sessions {
			if g.bug != "leaves the sessions behind" {
				g.sessions[[2]int{op.Shard, client}] = session
			}
		}
	case shards.Drop:
		switch g.bug {
		case "hides the old copy without deleting":
			g.leftover = g.outbox[op.Shard].Values
		case "keeps the old sessions":
			g.leftover = g.outbox[op.Shard].Sessions
		case "clears the map that it has returned":
			clear(g.outbox[op.Shard].Values)
		}
		delete(g.outbox, op.Shard)
		g.owns[op.Shard] = g.bug == "serves again after Drop"
	}
}

// extract removes a shard's values and sessions from the group and returns them.
func (g *flatGroup) extract(shard int) shards.Data {
	data := shards.Data{}.Copy()
	for key, value := range g.values {
		if shards.ShardOf(key) == shard {
			data.Values[key] = value
			delete(g.values, key)
		}
	}
	for id, session := range g.sessions {
		if id[0] == shard {
			data.Sessions[id[1]] = session
			delete(g.sessions, id)
		}
	}
	return data
}

func (g *flatGroup) serve(op shards.Op) shards.Reply {
	shard := shards.ShardOf(op.Key)
	if frozen, ok := g.outbox[shard]; ok && op.Kind == shards.Get && g.bug == "reads a frozen shard" {
		return shards.Reply{Status: shards.OK, Value: frozen.Values[op.Key]}
	}
	if (!g.owns[shard] && g.bug != "serves every shard") || g.wrong[[2]int{op.Client, op.Seq}] {
		if g.bug == "caches WrongGroup" && op.Kind == shards.Append {
			g.wrong[[2]int{op.Client, op.Seq}] = true
		}
		return shards.Reply{Status: shards.WrongGroup}
	}
	if op.Kind == shards.Append {
		id := [2]int{shard, op.Client}
		if g.bug == "blocks all writes during a move" && len(g.outbox) > 0 && op.Seq > g.sessions[id].Seq {
			return shards.Reply{Status: shards.WrongGroup}
		}
		session := g.sessions[id]
		switch {
		case g.bug == "has no sessions":
		case op.Seq == session.Seq && g.bug == "replies to a retry with a new value":
			return shards.Reply{Status: shards.OK, Value: g.values[op.Key]}
		case op.Seq == session.Seq:
			return shards.Reply{Status: shards.OK, Value: session.Value}
		// No client is waiting for the reply to an older Append, so any status will do as long as
		// it is not executed again.
		case op.Seq < session.Seq && g.bug != "recognizes only the latest Append":
			return shards.Reply{Status: shards.WrongGroup}
		}
		*g.calls++
		if g.bug == "overwrites instead of appending" {
			g.values[op.Key] = ""
		}
		if g.bug == "is not deterministic" && *g.calls%2 == 0 {
			g.values[op.Key] += "!"
		}
		g.values[op.Key] += op.Value
		g.sessions[id] = shards.Session{Seq: op.Seq, Value: g.values[op.Key]}
	} else if id := [2]int{shard, op.Client}; op.Seq > g.sessions[id].Seq {
		switch g.bug {
		case "records a Get in the session":
			g.sessions[id] = shards.Session{Seq: op.Seq, Value: g.values[op.Key]}
		case "lets a Get advance the session":
			g.sessions[id] = shards.Session{Seq: op.Seq, Value: g.sessions[id].Value}
		}
	}
	return shards.Reply{Status: shards.OK, Value: g.values[op.Key]}
}

// eagerMover is the mover of the alternative solution. It publishes the new owner as soon as
// Install has committed.
type eagerMover struct {
	bug      bug
	register shards.Register
	frozen   map[int]shards.Data // by move
	done     map[[2]int]bool     // by move and kind
	ownMove  int
	lastSent [2]int
	ticks    int
}

func (m *eagerMover) Start(shard, to int) {
	config := m.register.Load()
	busy := config.Moving() && m.bug != "replaces a move in progress"
	needless := config.Owners[shard] == to && m.bug != "moves a shard to its owner"
	if busy || needless || m.bug == "never moves" {
		return
	}
	m.ownMove = config.Number + 1
	config.Move = shards.Move{Number: m.ownMove, Shard: shard, From: config.Owners[shard], To: to}
	if m.bug == "publishes the owner first" {
		config.Owners[shard] = to
	}
	m.register.CompareAndSwap(config.Number, config)
}

func (m *eagerMover) Tick(send func(int, shards.Op)) {
	config := m.register.Load()
	move := config.Move
	if !config.Moving() || (m.bug == "finishes only its own moves" && move.Number != m.ownMove) {
		return
	}
	done := func(kind shards.Kind) bool { return m.done[[2]int{move.Number, int(kind)}] }
	data, hasData := m.frozen[m.slot(move.Number, move.Shard)]
	group, op := move.From, shards.Op{Kind: shards.Freeze, Shard: move.Shard, Move: move.Number}
	switch {
	case done(shards.Drop), done(shards.Install) && m.bug == "never drops":
		config.Owners[move.Shard] = move.To
		config.Move = shards.Move{}
		m.register.CompareAndSwap(config.Number, config)
		return
	case done(shards.Install), config.Owners[move.Shard] == move.To && m.bug != "does not understand Dropped":
		if config.Owners[move.Shard] != move.To {
			config.Owners[move.Shard] = move.To
			m.register.CompareAndSwap(config.Number, config)
		}
		op.Kind = shards.Drop
		if m.bug == "drops at the destination" {
			group = move.To
		}
	case hasData:
		group = move.To
		op.Kind = shards.Install
		op.Data = data
	}
	step := [2]int{op.Move, int(op.Kind)}
	m.ticks++
	// Send a new step immediately, but retry the same step only on every third Tick.
	if step == m.lastSent && (m.ticks < 3 || m.bug == "mover never retries") {
		return
	}
	m.lastSent = step
	m.ticks = 0
	send(group, op)
	if op.Kind == shards.Install && m.bug == "drops without waiting for Install" {
		send(move.From, shards.Op{Kind: shards.Drop, Shard: move.Shard, Move: move.Number})
	}
}

// slot returns the key under which a move's data is stored in m.frozen.
func (m *eagerMover) slot(move, shard int) int {
	if m.bug == "installs the data of an earlier move" {
		return shard
	}
	return move
}

func (m *eagerMover) Receive(_ int, op shards.Op, reply shards.Reply) {
	switch {
	case m.bug == "completes any move of the same shard" && m.lastSent == [2]int{op.Move, int(shards.Drop)} &&
		op.Kind == shards.Drop:
		if config := m.register.Load(); config.Moving() && config.Move.Shard == op.Shard {
			config.Owners[op.Shard] = config.Move.To
			config.Move = shards.Move{}
			m.register.CompareAndSwap(config.Number, config)
		}
	case reply.Status == shards.Dropped:
		if m.bug != "does not understand Dropped" {
			m.done[[2]int{op.Move, int(shards.Drop)}] = true
		}
	case op.Kind == shards.Freeze:
		m.frozen[m.slot(op.Move, op.Shard)] = reply.Data
	default:
		m.done[[2]int{op.Move, int(op.Kind)}] = true
	}
}

// cachingClient is the client of the alternative solution. It reloads the configuration only when
// it retries.
type cachingClient struct {
	bug      bug
	id       int
	register shards.Register
	config   shards.Config
	op       shards.Op
	ticks    int
	reply    *shards.Reply
}

func (c *cachingClient) Begin(kind shards.Kind, key, value string) {
	// Sequence numbers only have to increase. Leaving gaps checks that the grader allows them.
	c.op = shards.Op{Kind: kind, Key: key, Value: value, Client: c.id, Seq: c.op.Seq + 10}
	if c.bug == "reuses a sequence number" {
		c.op.Seq = 1
	}
	c.ticks = 0
	c.reply = nil
}

func (c *cachingClient) Tick(send func(int, shards.Op)) {
	if c.op.Kind == 0 || c.reply != nil || (c.bug == "client waits for any move" && c.register.Load().Moving()) {
		return
	}
	c.ticks++
	isRetry := c.ticks > 1
	// Send on the first Tick, and retry on every third Tick after that.
	if c.ticks%3 != 1 || (isRetry && c.bug == "client never retries") {
		return
	}
	if isRetry && c.bug != "never reloads the configuration" && c.bug != "reloads only after WrongGroup" {
		c.config = c.register.Load()
	}
	if isRetry && c.bug == "retries with a new sequence number" {
		c.op.Seq++
	}
	if c.bug == "sends to group 0" {
		c.config = shards.Config{}
	}
	send(c.config.Owners[shards.ShardOf(c.op.Key)], c.op)
}

func (c *cachingClient) Receive(_ int, op shards.Op, reply shards.Reply) {
	if reply.Status == shards.WrongGroup && c.bug == "reloads only after WrongGroup" {
		c.config = c.register.Load()
	}
	current := op.Seq == c.op.Seq || (c.bug == "accepts a late reply" && op.Kind == c.op.Kind && op.Key == c.op.Key)
	if current && (reply.Status == shards.OK || c.bug == "takes WrongGroup for a result") {
		c.reply = &reply
	}
}

func (c *cachingClient) Result() (string, bool) {
	if c.reply == nil {
		return "", false
	}
	return c.reply.Value, true
}
