//go:build integration || long || memory

package memory

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A way is how a request reaches the server.
type way string

const (
	alone         way = "alone"
	inTransaction way = "in a transaction"
	inScript      way = "in a script"
)

// A call is a request from scenes_test.go and the way in which it is sent.
type call struct {
	request string
	way     way
}

func (c call) String() string { return fmt.Sprintf("%.60s (%s)", c.request, c.way) }

// parts splits the request at its arrows.
func (c call) parts() (before, main, wake string) {
	main = c.request
	if first, rest, found := strings.Cut(main, " => "); found {
		before = first
		main = rest
	}
	main, wake, _ = strings.Cut(main, " <= ")
	return before, main, wake
}

func (c call) spec() *command.Spec {
	_, main, _ := c.parts()
	args, _ := resp.SplitWords([]byte(main))
	spec, err := types.Table().Resolve(args)
	if err != nil {
		panic(fmt.Sprintf("%v: %v", c, err))
	}
	return spec
}

// callsOf returns a call for each way that the request's command allows.
func callsOf(request string) []call {
	calls := []call{{request, alone}}
	spec := calls[0].spec()
	if _, _, wake := calls[0].parts(); wake != "" || spec.Has(command.Envelope) {
		return calls // it would not block, or is a transaction already
	}
	if spec.Flags&command.FlagNoMulti == 0 {
		calls = append(calls, call{request, inTransaction})
	}
	if spec.Flags&command.FlagNoScript == 0 {
		calls = append(calls, call{request, inScript})
	}
	return calls
}

// A crowd is a group of clients that all ask for a large reply at the same time, and delay reading
// it. Together, the replies need more memory than the server has for clients.
type crowd struct {
	t     *testing.T
	size  int           // the number of clients
	big   string        // the value for which BIG stands
	stall time.Duration // how long the clients wait before they read
	// together calls send, which sends the requests of all clients. It may be nil.
	together func(send func())

	addr      string
	admin     *resptest.Client   // prepares and checks the data
	operators []*resptest.Client // one for each server whose memory is checked
	clients   []*resptest.Client
	scene     scene
}

// start connects to the server at addr and to the others behind it, and stores the named fixtures.
func (c *crowd) start(valueBytes int, names []string, addr string, others ...string) {
	// Letters that do not compress keep DUMP large.
	rng := rand.New(rand.NewPCG(1, 1))
	big := make([]byte, valueBytes)
	for i := range big {
		big[i] = 'a' + byte(rng.IntN(26))
	}
	c.big = string(big)
	c.addr = addr
	c.admin = resptest.Dial(c.t, addr)
	for _, server := range append(others, addr) {
		c.operators = append(c.operators, resptest.Dial(c.t, server))
	}
	for _, name := range names {
		for _, line := range fixtures[name].fill {
			c.admin.Want(resptest.Any, c.words(line, 0))
		}
	}
}

// ownKey matches the name of a key that belongs to one client.
var ownKey = regexp.MustCompile(`@(string|list|hash|set2|zset2|stream|idle|json|new|count|numbers|booleans|strings|arrays)\b`)

// words returns the arguments of a line as the given client sends them. A client's copy of a fixture
// shares the fixture's partition.
func (c *crowd) words(line string, client int) (words []string) {
	line = ownKey.ReplaceAllString(line, fmt.Sprintf("{$1}%03d", client))
	args, _ := resp.SplitWords([]byte(strings.ReplaceAll(line, "SIZE", strconv.Itoa(len(c.big)))))
	for _, arg := range args {
		words = append(words, strings.ReplaceAll(string(arg), "BIG", c.big))
	}
	return words
}

// enter sets up a scene, connects the clients to addr, and returns a function that ends the scene.
func (c *crowd) enter(s scene, addr string) (leave func()) {
	c.scene = s
	stageAddr := c.addr
	if s.onNode {
		stageAddr = c.operators[0].RemoteAddr().String()
	}
	stage := resptest.Dial(c.t, stageAddr)
	for _, line := range s.setup {
		reply := stage.Do(c.words(line, 0))
		if reply[0] == '-' && !strings.HasPrefix(line, "AUTH") {
			c.t.Fatalf("%.60s: %s", line, reply)
		}
	}
	c.clients = make([]*resptest.Client, c.size)
	for i := range c.clients {
		c.clients[i] = resptest.Dial(c.t, addr)
		for _, line := range append([]string{"PING"}, s.perClient...) {
			c.clients[i].Want(resptest.Any, c.words(line, i))
		}
	}
	return func() {
		for _, conn := range append(c.clients, stage) {
			conn.Close()
		}
		for _, line := range s.cleanup {
			c.admin.Want(resptest.Any, c.words(line, 0))
		}
	}
}

// A member is one client's part in a crowd.
type member struct {
	call
	conn     *resptest.Client
	commands [][]string
	// reset, wake and probe are the commands that the admin sends before, during and after the call.
	reset, wake, probe [][]string
}

// join returns the member who makes a call on the given connection, with the keys of the given client.
func (c *crowd) join(call call, client int, conn *resptest.Client) *member {
	m := &member{call: call, conn: conn}
	before, main, wake := call.parts()
	if before != "" {
		reply := conn.Do(c.words(before, client))
		resptest.Check(c.t, reply, resptest.Any)
		words := resptest.Strings(reply)
		main = strings.ReplaceAll(main, "LAST", words[len(words)-1])
	}
	if wake != "" {
		m.wake = [][]string{c.words(wake, client)}
	}
	for _, match := range ownKey.FindAllStringSubmatch(main, -1) {
		key, name := match[0], match[1]
		m.reset = append(m.reset, c.words("DEL "+key, client))
		if name != "new" {
			m.reset = append(m.reset, c.words("COPY "+name+" "+key, client))
		}
		m.probe = append(m.probe, c.words(fixtures[name].probe+" "+key, client))
	}
	// A transaction or script that writes also increments a counter, to show how often it ran.
	words := c.words(main, client)
	var counter []string
	if m.probe != nil && call.way != alone {
		counter = c.words("@count", client)
		m.reset = append(m.reset, []string{"DEL", counter[0]})
		m.probe = append(m.probe, []string{"GET", counter[0]})
	}
	switch call.way {
	case alone:
		m.commands = [][]string{words}
	case inTransaction:
		m.commands = [][]string{{"MULTI"}, words, {"EXEC"}}
		if counter != nil {
			m.commands = slices.Insert(m.commands, 1, []string{"INCR", counter[0]})
		}
	case inScript:
		m.commands = [][]string{asScript(call.spec(), words, counter)}
	}
	return m
}

// asScript returns a script that runs words, after incrementing the key in counter if there is one.
func asScript(spec *command.Spec, words, counter []string) []string {
	script := []string{"EVAL", "return redis.call(unpack(ARGV))"}
	if counter != nil {
		script[1] = "redis.call('INCR', KEYS[1]) " + script[1]
	} else if spec.Flags&command.FlagReadOnly != 0 {
		script[0] = "EVAL_RO"
	}
	keys := counter
	found := spec.KeysOf(bytes.Split([]byte(strings.Join(words, "\x00")), []byte{0}))
	for i := range found.Len() {
		keys = append(keys, string(found.At(i)))
	}
	return slices.Concat(script, []string{strconv.Itoa(len(keys))}, keys, words)
}

// An outcome is what a member received, and what its request left behind.
type outcome struct {
	start string // the first bytes of the reply
	bytes int
	state string
}

func (o outcome) isFailure() bool {
	return resptest.Lost(o.start) || strings.Contains("\n"+o.start, "\n-")
}

// check sends the calls, which the clients take in turn. Each client must get the same outcome as a
// client that makes the same call while nobody else is active.
func (c *crowd) check(calls ...call) {
	expected := map[call]outcome{}
	for _, call := range calls {
		expected[call] = c.play([]*member{c.join(call, 0, c.clients[0])}, 0)[0]
		if got := expected[call]; got.bytes <= budget.Prompt && (!c.scene.diagnostic || got.isFailure()) {
			c.t.Errorf("%v: the reply is %q (%d bytes), want a large one", call, got.start, got.bytes)
			return
		}
	}
	members := make([]*member, c.size)
	for i, conn := range c.clients {
		members[i] = c.join(calls[i%len(calls)], i, conn)
	}
	failures := map[string]int{}
	for i, got := range c.play(members, c.stall) {
		want := expected[members[i].call]
		tag := members[i].spec().Tag
		isShorterPage := (tag == command.TagScan || tag == command.TagClusterScan) && !got.isFailure()
		switch {
		case !isShorterPage && got.bytes < want.bytes/10*9: // some replies contain times and counters
			failures[fmt.Sprintf("%v: the reply is %q, want about %d bytes", members[i].call, got.start, want.bytes)]++
		case got.state != want.state:
			failures[fmt.Sprintf("%v: the keys are left as %.80q, want %.80q", members[i].call, got.state, want.state)]++
		}
	}
	for _, failure := range slices.Sorted(maps.Keys(failures)) {
		c.t.Errorf("%s (%d of %d clients)", failure, failures[failure], c.size)
	}
}

// play sends the members' requests, and reads the replies after the given time. Meanwhile, every
// server must stay within buffer-limit, and afterward no memory may remain leased.
func (c *crowd) play(members []*member, stall time.Duration) []outcome {
	c.byAdmin(members, func(m *member) [][]string { return m.reset })()
	send := func() {
		for _, m := range members {
			limitBuffers(m.conn, 4<<10)
			sendAll(m.conn, m.commands)
		}
	}
	if c.together != nil {
		c.together(send)
	} else {
		send()
	}
	if slices.ContainsFunc(members, func(m *member) bool { return m.wake != nil }) {
		time.Sleep(c.stall)
	}
	awaitWake := c.byAdmin(members, func(m *member) [][]string { return m.wake })
	time.Sleep(stall)
	if stall > 0 {
		c.checkLimit(members[0].call)
	}

	outcomes := make([]outcome, len(members))
	var reading sync.WaitGroup
	for i, m := range members {
		reading.Go(func() {
			limitBuffers(m.conn, 1<<20)
			reply := m.conn.ReceiveN(len(m.commands))[len(m.commands)-1]
			outcomes[i] = outcome{start: strings.Clone(reply[:min(len(reply), 120)]), bytes: len(reply)}
		})
	}
	reading.Wait()
	awaitWake()
	states := c.byAdmin(members, func(m *member) [][]string { return m.probe })()
	for i, m := range members {
		outcomes[i].state = strings.Join(states[:len(m.probe)], "")
		states = states[len(m.probe):]
	}
	if stall > 0 {
		c.checkBalance(members[0].call)
	}
	return outcomes
}

// byAdmin sends commands for each member on the admin's connection. The returned function waits for
// their replies.
func (c *crowd) byAdmin(members []*member, commandsOf func(*member) [][]string) (await func() []string) {
	var commands [][]string
	for _, m := range members {
		commands = append(commands, commandsOf(m)...)
	}
	sendAll(c.admin, commands)
	return func() []string {
		replies := c.admin.ReceiveN(len(commands))
		for i, reply := range replies {
			if reply[0] == '-' || resptest.Lost(reply) {
				c.t.Fatalf("%v: the admin's %.40q failed: %s", members[0].call, commands[i], reply)
			}
		}
		return replies
	}
}

func sendAll(c *resptest.Client, commands [][]string) {
	var encoded strings.Builder
	for _, words := range commands {
		encoded.WriteString(resptest.Command(words))
	}
	c.SendRaw(encoded.String())
}

// limitBuffers keeps the simulated network from absorbing a small server's replies. A real connection
// is left alone, because it would stay slow afterward.
func limitBuffers(c *resptest.Client, bytes int) {
	if _, isReal := c.Conn.(*net.TCPConn); !isReal {
		_ = c.Conn.(interface{ SetReadBuffer(int) error }).SetReadBuffer(bytes) // it cannot fail
	}
}

func (c *crowd) checkLimit(after call) {
	for _, operator := range c.operators {
		info := memoryInfo(operator)
		limit := info["buffer_limit"]
		// Commands that inspect the server, such as ACL LIST, may also use the reserve for operators.
		if c.scene.diagnostic || after.spec().Access == command.AccessInspect {
			limit += limit / 4
		}
		// A replica must store a reply even if leases have taken the free memory since the write was
		// admitted, so stored replies have a bound of their own.
		stored := info["buffers_stored_replies"]
		if used := info["buffers_used"] - stored; used > limit || limit == 0 {
			c.t.Errorf("%v: clients use %d bytes at %v, want at most %d", after, used, operator.RemoteAddr(), limit)
		}
		if most := c.maxStoredReplies(info["buffer_limit"]); stored > most {
			c.t.Errorf("%v: stored replies use %d bytes at %v, want at most %d", after, stored, operator.RemoteAddr(), most)
		}
	}
}

// maxStoredReplies returns the shares of large and small stored replies, plus the last reply that each
// of two partitions has admitted. No crowd writes to more partitions.
func (c *crowd) maxStoredReplies(bufferLimit int) int {
	return bufferLimit/4 + bufferLimit/32 + 2*len(c.big)
}

func (c *crowd) checkBalance(after call) {
	for _, operator := range c.operators {
		suite.EventuallySucceeds(c.t, func() error {
			if info := memoryInfo(operator); info["buffers_leased"] != 0 || info["buffers_waiting"] != 0 {
				return fmt.Errorf("%v: %d bytes are still leased at %v, and %d requests wait", after,
					info["buffers_leased"], operator.RemoteAddr(), info["buffers_waiting"])
			}
			return nil
		})
	}
}

// memoryInfo returns the numeric fields of INFO memory.
func memoryInfo(c *resptest.Client) map[string]int {
	numbers := map[string]int{}
	for line := range strings.Lines(c.Do("INFO memory")) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if n, err := strconv.Atoi(value); err == nil {
			numbers[name] = n
		}
	}
	return numbers
}
