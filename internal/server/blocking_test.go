//go:build integration || long

package server

import (
	"bufio"
	"fmt"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// talker is a client that reads its replies when the test wants it to.
type talker struct {
	t    *testing.T
	conn *net.TCPConn
	in   *bufio.Reader
}

func (h *harness) talker(t *testing.T) *talker {
	conn := h.dial()
	return &talker{t, conn, bufio.NewReader(conn)}
}

func (c *talker) say(requests string) {
	c.t.Helper()
	write(c.t, c.conn, requests)
}

// hears checks the next lines of the replies, without the lengths of strings. Each begins as it is wanted.
func (c *talker) hears(want ...string) {
	c.t.Helper()
	for _, w := range want {
		line := "$"
		for strings.HasPrefix(line, "$") && !strings.HasPrefix(line, "$-1") {
			var err error
			if line, err = c.in.ReadString('\n'); err != nil {
				c.t.Fatalf("%v instead of %q", err, w)
			}
		}
		if !strings.HasPrefix(line, w) {
			c.t.Fatalf("%q, want %q", line, w)
		}
	}
}

func (c *talker) asks(requests string, want ...string) {
	c.t.Helper()
	c.say(requests)
	c.hears(want...)
}

// awaitBlocked waits until n clients wait for keys.
func (h *harness) awaitBlocked(n int64) {
	h.t.Helper()
	h.await(fmt.Sprint(n, " blocked clients"), func() bool { return h.srv.Shared.BlockedClients.Load() == n })
}

// onServers runs a test with both drivers and all fsync policies.
func onServers(t *testing.T, test func(t *testing.T, h *harness)) {
	onDrivers(t, func(t *testing.T, driver string) {
		for name, o := range policies() {
			t.Run(name, func(t *testing.T) {
				h := newHarness(t, o)
				h.listen(driver)
				test(t, h)
				h.awaitBlocked(0)
			})
		}
	})
}

func TestBlockingCommands_WaitForAnElement(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		other := h.talker(t)
		for _, test := range []struct{ request, push, want string }{
			{"BLPOP a b 0", "RPUSH b 1 2", "*2 b 1"},
			{"BRPOP a b 0", "RPUSH a 1 2", "*2 a 2"},
			{"BLMOVE a b LEFT RIGHT 0", "RPUSH a 1 2", "1"},
			{"BRPOPLPUSH a b 0", "RPUSH a 1 2", "2"},
			{"BLMOVEM a b LEFT RIGHT 0 COUNT 3 BULK", "RPUSH a 1 2", "*2 1 2"},
			{"BLMOVEM a b LEFT RIGHT 0 EXACTLY 3 BULK", "RPUSH a 1\r\nRPUSH a 2\r\nRPUSH a 3 4", "*3 1 2 3"},
			{"BLMPOP 0 2 a b LEFT COUNT 2", "RPUSH b 1 2 3", "*2 b *2 1 2"},
			{"BZPOPMIN a b 0", "ZADD b 2 y 1.5 x", "*3 b x 1.5"},
			{"BZPOPMAX a b 0", "ZADD b 2 y 1.5 x", "*3 b y 2"},
			{"BZMPOP 0 1 a MAX COUNT 2", "ZADD a 2 y 1.5 x", "*2 a *2 *2 y 2 *2 x 1.5"},
			{"BLPOP a 0", "SADD b 1\r\nZADD a 1 x\r\nDEL a\r\nRPUSH a 1", "*2 a 1"}, // another type is not what it waits for
			{"XREAD BLOCK 0 STREAMS a b $ $", "XADD b 5-1 f v", "*1 *2 b *1 *2 5-1 *2 f v"},
			{"XREAD BLOCK 0 STREAMS a 5-1", "XADD a 5-1 f old\r\nXADD a 5-2 f v", "*1 *2 a *1 *2 5-2 *2 f v"},
			{"BLPOP a 0", "EVAL \"redis.call('del', 'a') return redis.call('rpush', 'a', 3)\" 1 a", "*2 a 3"},
			{"BLPOP a 0", "MULTI\r\nRPUSH a 1\r\nRPUSH a 2\r\nEXEC", "*2 a 1"},
			{"BLPOP a 0", "SELECT 1\r\nRPUSH a 1\r\nSWAPDB 0 1\r\nSELECT 0", "*2 a 1"},
		} {
			c := h.talker(t)
			other.asks("DEL a b\r\n", ":")
			c.say(test.request + "\r\nPING\r\n")
			h.awaitBlocked(1)
			other.say(test.push + "\r\nECHO end\r\n")
			c.hears(append(strings.Fields(test.want), "+PONG")...)
			for line := ""; line != "end\r\n"; {
				var err error
				if line, err = other.in.ReadString('\n'); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

func TestBLMoveM_WaitingForMoreElementsDelaysNoOtherClient(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		batch := h.talker(t)
		single := h.talker(t)
		other := h.talker(t)
		batch.say("BLMOVEM a b LEFT RIGHT 0 EXACTLY 2 BULK\r\n")
		h.awaitBlocked(1)
		single.say("BLPOP a 0\r\n")
		h.awaitBlocked(2)
		other.asks("RPUSH a 1\r\n", ":1")
		single.hears("*2", "a", "1")
		other.asks("RPUSH a 2\r\nRPUSH a 3\r\n", ":1", ":2")
		batch.hears("*2", "2", "3")
	})
}

func TestXReadGroup_WaitsUntilAnEntryCanBeClaimed(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		c := h.talker(t)
		other := h.talker(t)
		other.asks("XADD s 1-1 f v\r\nXGROUP CREATE s g $\r\nXCLAIM s g a 0 1-1 FORCE JUSTID\r\n", "1-1", "+OK", "*1", "1-1")
		entry := strings.Fields("*1 *2 s *1 *4 1-1 *2 f v")

		c.say("XREADGROUP GROUP g b BLOCK 0 CLAIM 5 STREAMS s >\r\n")
		h.awaitBlocked(1)
		h.clock.Advance(5 * time.Millisecond) // no key changes
		c.hears(append(entry, ":5", ":1")...)

		h.awaitBlocked(0)
		c.say("XREADGROUP GROUP g c BLOCK 0 CLAIM 9223372036854775807 STREAMS s >\r\n")
		h.awaitBlocked(1)
		other.asks("XNACK s g FAIL IDS 1 1-1\r\n", ":1")
		c.hears(append(entry, ":", ":2")...)
	})
}

func TestBlockingCommands_AnswerImmediatelyIfTheyCan(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		c := h.talker(t)
		c.asks("RPUSH a 1 2 3 4 5\r\nSET s x\r\n", ":5", "+OK")
		c.asks("BLPOP none a 0\r\nBRPOP a none 0\r\nBLPOP a s 0\r\n", "*2", "a", "1", "*2", "a", "5", "*2", "a", "2")
		c.asks("BLPOP none s a 0\r\nBLPOP a x\r\nBLPOP a -1\r\nBLPOP a 0x7FFFFFFFFFFFFF\r\nBLMPOP 0 1 none UP\r\n", "-WRONGTYPE", "-ERR timeout is not a float", "-ERR timeout is negative", "-ERR timeout is out of range", "-ERR syntax")
		// They never wait in transactions and scripts.
		c.asks("MULTI\r\nBLPOP none 0\r\nBLPOP a none 0\r\nBLMOVE none a LEFT LEFT 0\r\nEXEC\r\n", "+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3", "*-1", "*2", "a", "3", "$-1")
		c.asks("EVAL \"return redis.call('blpop', 'none', 0)\" 1 none\r\n", "$-1")
		c.asks("EVAL \"return redis.call('blpop', 'a', 0)\" 1 a\r\n", "*2", "a", "4")
	})
}

func TestBLPop_BlockedClientIsReleased(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		other := h.talker(t)
		c := h.talker(t)
		c.asks("CLIENT ID\r\n", ":")
		id := h.srv.Shared.NextID.Load()
		c.asks("BLPOP a 0.01\r\nHELLO 3\r\n", "*-1", "%")
		c.hears("server", "redis", "version", "8", "proto", ":3", "id", ":", "mode", "", "role", "", "modules", "*3")
		for _, name := range []string{"bf", "ReJSON", "search"} {
			c.hears("%4", "name", name, "ver", ":", "path", "", "args", "*0")
		}
		c.asks("BLPOP a 0.01\r\n", "_")
		for reason, want := range map[string]string{"": "_", " TIMEOUT": "_", " ERROR": "-UNBLOCKED client unblocked via CLIENT UNBLOCK"} {
			c.say("BLPOP a 0\r\n")
			h.awaitBlocked(1)
			other.asks(fmt.Sprintf("CLIENT UNBLOCK %d%s\r\n", id, reason), ":1")
			c.hears(want)
		}
		other.asks(fmt.Sprintf("CLIENT UNBLOCK %d\r\nCLIENT UNBLOCK x\r\nCLIENT UNBLOCK 1 now\r\n", id), ":0", "-ERR value is not an integer", "-ERR CLIENT UNBLOCK reason")
	})
}

// A client that has disconnected takes nothing, and the next client gets the element.
func TestBLPop_ElementIsNotRemovedForAClientThatIsGone(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		gone := h.talker(t)
		next := h.talker(t)
		other := h.talker(t)
		gone.say("BLPOP a 0\r\n")
		h.awaitBlocked(1)
		next.say("BLPOP a 0\r\n")
		h.awaitBlocked(2)
		gone.conn.Close()
		h.awaitBlocked(1)
		other.asks("RPUSH a 1\r\n", ":1")
		next.hears("*2", "a", "1")
	})
}

func TestBLPop_ServesClientsInOrderOfArrival(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		const n = 20
		other := h.talker(t)
		var clients [n]*talker
		for i := range clients {
			clients[i] = h.talker(t)
			// A client counts as blocked a moment before it has its place in the queues. Its own key shows when it has.
			clients[i].say(fmt.Sprintf("BLPOP a b own-%d 0\r\n", i))
			h.await(fmt.Sprint("the place of client ", i), func() bool {
				keys, _ := h.engine().AwaitedKeys(0)
				return keys == i+3
			})
		}
		for i := 0; i < n; i += 2 {
			other.asks(fmt.Sprintf("RPUSH a %d %d\r\n", i, i+1), ":")
			for k := i; k < i+2; k++ { // both clients are woken, and either may be the first to get an element
				clients[k].hears("*2", "a", "")
			}
		}
		other.asks("LLEN a\r\n", ":0")
	})
}

// Each element is handed out once, whatever clients do at the same time.
func TestBLPop_EveryElementIsHandedOutOnce(t *testing.T) {
	t.Parallel()
	onServers(t, func(t *testing.T, h *harness) {
		workers := 8
		jobs := suite.Size(500, 2000)
		done := make(chan string, jobs)
		for i := range workers {
			c := h.talker(t)
			go func() {
				for {
					write(t, c.conn, [...]string{"BLPOP q1 q2 0\r\n", "BRPOP q2 q1 0\r\n", "BLMPOP 0 2 q2 q1 LEFT\r\n", "BLPOP q2 0.001\r\n"}[i%4])
					line, err := c.in.ReadString('\n')
					for err == nil && !strings.HasPrefix(line, "job") && !strings.HasPrefix(line, "*-1") {
						line, err = c.in.ReadString('\n')
					}
					if err != nil {
						return
					}
					if strings.HasPrefix(line, "job") {
						done <- line
					}
				}
			}()
		}
		producer := h.talker(t)
		go func() {
			for i := range jobs {
				fmt.Fprintf(producer.conn, "RPUSH q%d job%d\r\n", 1+i%2, i)
			}
		}()
		seen := map[string]bool{}
		expired := time.After(timeout)
		for len(seen) < jobs {
			select {
			case job := <-done:
				if seen[job] {
					t.Fatalf("%q was handed out twice", job)
				}
				seen[job] = true
			case <-expired:
				t.Fatalf("%d of %d jobs were handed out", len(seen), jobs)
			}
		}
		h.stop(timeout)
	})
}

func TestBLPop_ServerThatStopsReleasesBlockedClients(t *testing.T) {
	t.Parallel()
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		c := h.talker(t)
		c.say("BLPOP a 0\r\n")
		h.awaitBlocked(1)
		if took := h.stop(timeout); took > timeout/2 {
			t.Errorf("the server stopped after %v", took)
		}
		c.hears("-UNBLOCKED")
	})
}

func TestBLPop_BlockedClientFollowsTheLeader(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	other := h.connect()
	wait := func() {
		t.Helper()
		if got := c.input("BLPOP a 0\r\n"); got != "" {
			t.Fatalf("BLPOP on an empty list returned %q, want it to block", got)
		}
	}
	push := func() {
		other.input("RPUSH a 1\r\n")
		p.commit(1)
		other.ready()
	}
	wait()
	push()
	c.ready() // it was woken, and has proposed to remove the element
	p.commit(1)
	if got := words(c.ready()); got != "*2 a 1" {
		t.Fatal(got)
	}

	wait()
	push()
	other.input("LPOP a\r\n")
	c.ready()
	p.commit(2) // the other client was faster
	if got := c.ready(); got != "" {
		t.Fatalf("the blocked client received %q, want no reply yet", got)
	}
	push()
	c.ready()
	p.fail(partition.ErrUnknownOutcome, h.engine().partition([]byte("a")).Number)
	if got := c.ready(); !strings.HasPrefix(got, "-UNKNOWN") && !strings.HasPrefix(got, "-ERR") {
		t.Errorf("the blocked client received %q, want UNKNOWN or ERR", got)
	}
	p.Node.PartitionSet().Writer.Submit(h.engine().partition([]byte("a")), h.srv.Shared.NowMs(), command.AppendDelete(command.Begin(nil), []byte("a"), command.DeleteOp{}), nil)

	wait()
	p.elsewhere("10.0.0.2:8342", h.engine().partition([]byte("a")).Number)
	h.srv.Shared.CheckLeaders()
	if got := c.ready(); !strings.HasPrefix(got, "-MOVED ") {
		t.Errorf("the blocked client received %q, want MOVED", got)
	}
	p.elsewhere("", h.engine().partition([]byte("a")).Number)
	delete(p.leaders, h.engine().partition([]byte("a")).Number)
	wait()
	p.leaderless(h.engine().partition([]byte("a")).Number)
	h.srv.Shared.CheckLeaders()
	if got := c.ready(); !strings.HasPrefix(got, "-UNBLOCKED ") {
		t.Errorf("the blocked client received %q, want UNBLOCKED", got)
	}
	if n := h.srv.Shared.BlockedClients.Load(); n != 0 {
		t.Errorf("%d clients are still blocked", n)
	}
}

func TestXRead_ConsumersWaitForEntries(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		other := h.talker(t)
		other.asks("XGROUP CREATE s g $ MKSTREAM\r\n", "+OK")
		c := h.talker(t)
		d := h.talker(t)
		c.say("XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >\r\n")
		h.awaitBlocked(1)
		d.say("XREADGROUP GROUP g d COUNT 1 BLOCK 0 STREAMS s >\r\n")
		h.awaitBlocked(2)
		other.asks("XADD s 1-1 f 1\r\nXADD s 1-2 f 2\r\n", "1-1", "1-2")
		c.hears("*1", "*2", "s", "*1", "*2", "1-", "*2", "f", "")
		d.hears("*1", "*2", "s", "*1", "*2", "1-", "*2", "f", "")
		c.asks("XREADGROUP GROUP g c BLOCK 5 STREAMS s >\r\n", "*-1")
		c.say("XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n")
		h.awaitBlocked(1)
		other.asks("DEL s\r\n", ":1")
		c.hears("-NOGROUP")
	})
}

// busyNode refuses a number of writes, as a node with a full queue does.
type busyNode struct {
	dataset.Node
	dataset.Submitter
	refusals atomic.Int32
	after    atomic.Int32 // the number of writes that it accepts first
}

func (n *busyNode) Submit(p *partition.Partition, now int64, entry []byte, sink partition.Waiter) (uint64, error) {
	if n.after.Add(-1) < 0 && n.refusals.Add(-1) >= 0 {
		return 0, wal.ErrBusy
	}
	return n.Submitter.Submit(p, now, entry, sink)
}

// listenOnBusyNode starts a server whose node refuses writes on request.
func listenOnBusyNode(t *testing.T) (*harness, *busyNode) {
	busy := new(busyNode)
	h := newHarness(t, harnessOptions{server: func(o *Options) {
		plain := o.NewEngine
		o.NewEngine = func(env request.Environment) request.Engine {
			first := plain(env).(testEngine)
			first.Close()
			busy.Node = first.node
			busy.Submitter = first.Submitter
			return engineOn(busy)(env)
		}
	}})
	h.listen("streams")
	return h, busy
}

func TestRetry_OfACommandThatFindsTheNodeBusyIsShownOnce(t *testing.T) {
	h, busy := listenOnBusyNode(t)
	monitor := h.dial()
	c := h.talker(t)
	lines := bufio.NewReader(monitor)
	write(t, monitor, "MONITOR\r\n")
	if line, err := lines.ReadString('\n'); line != "+OK\r\n" {
		t.Fatalf("the reply is %q, %v, want OK", line, err)
	}
	busy.refusals.Store(5)
	c.asks("SET k v\r\n", "+OK")
	c.asks("GET k\r\n", "v")
	for _, want := range []string{`"SET" "k" "v"`, `"GET" "k"`} {
		if line, err := lines.ReadString('\n'); !strings.HasSuffix(line, want+"\r\n") {
			t.Fatalf("MONITOR shows %q, %v; want %s", line, err, want)
		}
	}
	if left := busy.refusals.Load(); left > 0 {
		t.Errorf("%d refusals are left", left)
	}
}

// busyEngine refuses a number of requests, as a proxy with full queues does.
type busyEngine struct {
	request.Engine
	refusals atomic.Int32
}

func (e *busyEngine) Connect(c request.Client) request.LocalBackend {
	return &busyBackend{e.Engine.Connect(c), e}
}

type busyBackend struct {
	request.LocalBackend
	engine *busyEngine
}

func (b *busyBackend) Execute(r *request.Request, out *request.Reply) (pending bool) {
	if b.engine.refusals.Add(-1) >= 0 {
		out.Err = request.ErrKeyReserved
		return false
	}
	return b.LocalBackend.Execute(r, out)
}

func (b *busyBackend) Await(r *request.Request, wake func()) request.Waiter {
	return timedWaiter{b.LocalBackend.Await(r, wake)}
}

// timedWaiter lets the timeout begin with the first attempt, as the waiter of a proxy does.
type timedWaiter struct{ request.Waiter }

func (timedWaiter) Waits() bool { return true }

func (timedWaiter) Attempted() {}

func TestBLPop_DoesNotTimeOutWhileItsBackendIsBusy(t *testing.T) {
	busy := new(busyEngine)
	h := newHarness(t, harnessOptions{server: func(o *Options) {
		newEngine := o.NewEngine
		o.NewEngine = func(env request.Environment) request.Engine {
			busy.Engine = newEngine(env)
			return busy
		}
	}})
	h.listen("streams")
	c := h.talker(t)
	c.asks("RPUSH q a\r\n", ":1")
	busy.refusals.Store(30) // for much longer than the timeout
	c.asks("BLPOP q 0.001\r\n", "*2", "q", "a")
	if left := busy.refusals.Load(); left > 0 {
		t.Errorf("%d refusals are left", left)
	}
}

func TestExec_DoesNotOvertakeAWokenMoveToAWatchedKey(t *testing.T) {
	h, busy := listenOnBusyNode(t)
	mover := h.talker(t)
	watcher := h.talker(t)
	pusher := h.talker(t)
	mover.say("BRPOPLPUSH {t}from {t}to 0\r\n")
	h.awaitBlocked(1)
	const transaction = "MULTI\r\nGET other\r\nEXEC\r\n"
	watcher.asks("WATCH {t}to\r\n"+transaction, "+OK", "+OK", "+QUEUED", "*1", "$-1")

	watcher.asks("WATCH {t}to\r\n", "+OK")
	busy.after.Store(1)
	busy.refusals.Store(math.MaxInt32) // the move stays on its way
	pusher.asks("LPUSH {t}from a\r\n", ":1")
	watcher.asks(transaction, "+OK", "+QUEUED", "*-1")

	busy.refusals.Store(0)
	mover.hears("a")
	watcher.asks("WATCH {t}to\r\n"+transaction, "+OK", "+OK", "+QUEUED", "*1", "$-1")
}

// The element is kept for an earlier client, whose pop is lost. So the list was never empty.
func TestBLPop_TimeoutDoesNotRelyOnTheUncommittedPopOfAnother(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	first := h.connect()
	second := h.connect()
	pusher := h.connect()
	first.input("BLPOP a 0\r\n")
	pusher.input("RPUSH a 1\r\n")
	p.commit(1)
	pusher.ready()
	first.ready() // it has proposed to remove the element

	got := second.input("BLPOP a 0.01\r\n")
	h.await("a reply or an attempt of the second client", func() bool {
		got += second.ready()
		_, writes := p.waiting()
		return got != "" || writes == 2
	})
	if got != "" {
		t.Fatalf("%q, although the list has an element", got)
	}
	p.fail(partition.ErrUnknownOutcome)
	p.commit(1)
	if got := words(second.ready()); got != "*2 a 1" {
		t.Errorf("%q, want the element", got)
	}
}

func TestBLMove_TimesOutAlthoughTheMemoryHasRunOutMeanwhile(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.MemoryLimit = 1 << 20 }})
	c := h.connect()
	other := h.connect()
	id := strings.Trim(c.send("CLIENT ID\r\n"), ":\r\n")
	got := c.input("BLMOVE a b LEFT RIGHT 0\r\n")
	for i := 0; !strings.HasPrefix(other.send(fmt.Sprintf("SET k%d %010000d\r\n", i, 0)), "-OOM"); i++ {
		if i == 1000 {
			t.Fatal("the memory does not run out")
		}
	}
	other.send("CLIENT UNBLOCK " + id + " TIMEOUT\r\n")
	h.await("the reply", func() bool {
		got += c.ready()
		return got != ""
	})
	if got != "*-1\r\n" {
		t.Errorf("%q, want null", got)
	}
}

func TestBLPop_TimesOutAlthoughTheUserHasLostTheKeyMeanwhile(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	root := h.connect()
	c := h.connect()
	root.send("ACL SETUSER bob on nopass ~a +@all\r\n")
	c.send("AUTH bob any\r\n")
	id := strings.Trim(c.send("CLIENT ID\r\n"), ":\r\n")
	got := c.input("BLPOP a 0\r\n")
	root.send("ACL SETUSER bob resetkeys\r\n")
	root.send("CLIENT UNBLOCK " + id + " TIMEOUT\r\n")
	h.await("the reply", func() bool {
		got += c.ready()
		return got != ""
	})
	if got != "*-1\r\n" {
		t.Errorf("%q, want null", got)
	}
}
