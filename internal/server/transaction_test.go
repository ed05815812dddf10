//go:build integration || long

package server

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// ask sends requests in one write and compares all that comes back up to the connection's end.
func ask(t *testing.T, conn *net.TCPConn, requests string, want ...string) {
	t.Helper()
	write(t, conn, requests)
	if err := conn.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	out, err := io.ReadAll(conn)
	if err != nil {
		t.Error(err)
	}
	got := strings.Split(strings.TrimSuffix(string(out), "\r\n"), "\r\n")
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || !strings.HasPrefix(got[i], want[i]) {
			t.Fatalf("after %q:\n%q, want\n%q", requests, got, want)
		}
	}
}

func TestExec_AnswersAsRedisDoes(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		for name, o := range policies() {
			t.Run(name, func(t *testing.T) {
				h := newHarness(t, o)
				h.listen(driver)
				for _, test := range []struct {
					requests string
					want     []string
				}{
					{"MULTI\r\nSET a 1\r\nINCR a\r\nGET a\r\nGET none\r\nEXEC\r\nGET a\r\n",
						[]string{"+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "*4", "+OK", ":2", "$1", "2", "$-1", "$1", "2"}},
					{"MULTI\r\nMSET a x b y c z\r\nMGET c none a\r\nEXISTS a b none\r\nDEL a b none\r\nPING\r\nECHO hi\r\nEXEC\r\n",
						[]string{"+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "*6", "+OK", "*3", "$1", "z", "$-1", "$1", "x", ":2", ":2", "+PONG", "$2", "hi"}},
					// An error at execution concerns one command, one at queueing all of them.
					{"MULTI\r\nSET s x\r\nINCR s\r\nSET s y\r\nEXEC\r\nGET s\r\n",
						[]string{"+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3", "+OK", "-ERR value is not an integer", "+OK", "$1", "y"}},
					{"MULTI\r\nSET s z\r\nNOSUCH\r\nGET\r\nEXEC\r\nGET s\r\n",
						[]string{"+OK", "+QUEUED", "-ERR unknown command", "-ERR wrong number", "-EXECABORT", "$1", "y"}},
					{"RPUSH list a\r\nMULTI\r\nTYPE list\r\nTYPE s\r\nGET list\r\nDEL list\r\nEXEC\r\n",
						[]string{":1", "+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "*4", "+list", "+string", "-WRONGTYPE", ":1"}},
					{"MULTI\r\nSET c 1\r\nCONFIG GET databases\r\nEXEC\r\n", []string{"+OK", "+QUEUED", "+QUEUED", "*2", "+OK", "*2", "$9", "databases", "$2", "16"}},
					{"MULTI\r\nSET c 2\r\nCLIENT ID\r\nEVAL \"return 1\" 0\r\nEXEC\r\nGET c\r\n", []string{"+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3", "+OK", ":", ":1", "$1", "2"}},
					{"MULTI\r\nSAVE\r\nEXEC\r\n", []string{"+OK", "-ERR Command not allowed inside a transaction", "-EXECABORT"}},
					{"MULTI\r\nMULTI\r\nWATCH s\r\nSET s w\r\nEXEC\r\n", []string{"+OK", "-ERR MULTI calls can not be nested", "-ERR WATCH inside MULTI", "+QUEUED", "*1", "+OK"}},
					{"MULTI\r\nSET s 1\r\nDISCARD\r\nGET s\r\nEXEC\r\nDISCARD\r\n", []string{"+OK", "+QUEUED", "+OK", "$1", "w", "-ERR EXEC without MULTI", "-ERR DISCARD without MULTI"}},
					{"MULTI\r\nSET s 1\r\nRESET\r\nGET s\r\nMULTI\r\nEXEC\r\n", []string{"+OK", "+QUEUED", "+RESET", "$1", "w", "+OK", "*0"}},
					{"MULTI\r\nSET s 1\r\nQUIT\r\nGET s\r\n", []string{"+OK", "+QUEUED", "+OK"}},
					{"WATCH s none\r\nMULTI\r\nSET s 1\r\nEXEC\r\nGET s\r\n", []string{"+OK", "+OK", "+QUEUED", "*1", "+OK", "$1", "1"}},
					{"WATCH s\r\nSET s 2\r\nMULTI\r\nSET s 3\r\nSET t 3\r\nEXEC\r\nGET s\r\nGET t\r\n", []string{"+OK", "+OK", "+OK", "+QUEUED", "+QUEUED", "*-1", "$1", "2", "$-1"}},
					{"WATCH s\r\nSET s 4\r\nUNWATCH\r\nMULTI\r\nSET s 5\r\nEXEC\r\n", []string{"+OK", "+OK", "+OK", "+OK", "+QUEUED", "*1", "+OK"}},
					{"WATCH none\r\nSET none 1\r\nMULTI\r\nEXEC\r\nDEL none\r\n", []string{"+OK", "+OK", "+OK", "*-1", ":1"}},
					// EXEC forgets the watched keys, whatever came of it.
					{"WATCH s\r\nMULTI\r\nEXEC\r\nSET s 6\r\nMULTI\r\nGET s\r\nEXEC\r\n", []string{"+OK", "+OK", "*0", "+OK", "+OK", "+QUEUED", "*1", "$1", "6"}},
				} {
					ask(t, h.dial(), test.requests, test.want...)
				}
			})
		}
	})
}

// VEGA EXEC keeps what the other commands have written if one fails, as EXEC does. VEGA COMMIT does not.
func TestVegaExec_RunsATransactionInOneRequest(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		ask(t, h.dial(), "VEGA COMMIT 2 a 0 list * 3 SET a 1 3 RPUSH list x 2 GET a\r\n", "*3", "+OK", ":1", "$1", "1")
		ask(t, h.dial(), "VEGA COMMIT 1 a 0 3 SET a 2\r\nGET a\r\n", "*-1", "$1", "1")
		ask(t, h.dial(), "VEGA COMMIT 2 a * list * 3 SET a 2 2 INCR list 3 SET a 3\r\nGET a\r\n", "-WRONGTYPE", "$1", "1")
		ask(t, h.dial(), "VEGA EXEC 2 a * list * 3 SET a 2 2 INCR list\r\nGET a\r\n", "*2", "+OK", "-WRONGTYPE", "$1", "2")
		ask(t, h.dial(), "VEGA COMMIT 1 a *\r\nVEGA COMMIT 1 a 0\r\n", "*0", "*-1")
	})
}

// More commands than are executed in one go, while data is large enough for commands to be looked at ahead, and behind
// writes that wait for the disk.
func TestExec_RunsALongTransaction(t *testing.T) {
	const n = 5000
	onDrivers(t, func(t *testing.T, driver string) {
		for name, o := range policies() {
			t.Run(name, func(t *testing.T) {
				h := newHarness(t, o)
				h.preload("large", aheadFrom+1)
				h.listen(driver)
				want := []string{":1", "+OK"}
				for range n {
					want = append(want, "+QUEUED")
				}
				want = append(want, "*5000")
				for i := range n {
					want = append(want, fmt.Sprint(":", i+2))
				}
				ask(t, h.dial(), "INCR n\r\nMULTI\r\n"+strings.Repeat("INCR n\r\n", n)+"EXEC\r\nINCR n\r\n", append(want, fmt.Sprint(":", n+2))...)
			})
		}
	})
}

// Money moves between accounts of different partitions. Every transaction must see the same sum, and none may be lost to another
// that has watched the same accounts.
func TestExec_TransactionsAreAtomicForEachOther(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.listen("streams")
	const accounts, moves = 4, 200
	var work sync.WaitGroup
	for range 3 {
		conn := h.dial()
		work.Go(func() {
			r := bufio.NewReader(conn)
			line := func(requests string) (last string) {
				fmt.Fprint(conn, requests)
				for range strings.Count(requests, "\r\n") {
					last, _ = r.ReadString('\n')
				}
				return strings.TrimSpace(last)
			}
			rng := rand.New(rand.NewPCG(1, 2))
			for done := 0; done < moves; {
				from := rng.IntN(accounts)
				to := rng.IntN(accounts)
				line(fmt.Sprintf("WATCH a%d a%d\r\n", from, to))
				// Three replies of one line each, then the array.
				if line(fmt.Sprintf("MULTI\r\nDECR a%d\r\nINCR a%d\r\nEXEC\r\n", from, to)) == "*2" {
					r.ReadString('\n')
					r.ReadString('\n')
					done++
				}
				line("MULTI\r\n")
				for i := range accounts {
					line(fmt.Sprintf("INCRBY a%d 0\r\n", i))
				}
				if got := line("EXEC\r\n"); got != fmt.Sprint("*", accounts) {
					t.Errorf("EXEC: %s", got)
					return
				}
				sum := 0
				for range accounts {
					reply, _ := r.ReadString('\n')
					var n int
					if _, err := fmt.Sscanf(reply, ":%d", &n); err != nil {
						t.Errorf("the reply is %q, want an integer: %v", reply, err)
						return
					}
					sum += n
				}
				if sum != 0 {
					t.Errorf("the accounts hold %d together", sum)
					return
				}
			}
		})
	}
	work.Wait()
}

// A command locks all its keys before it touches the first, so that no other command can see half of it, or show it half of itself.
func TestMultiKeyCommands_AreAtomic(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	stripe := func(key string) *store.Stripe {
		table := h.engine().partition([]byte(key)).Table
		return table.Stripe(table.Hash([]byte(key)))
	}
	keyIn := func(partition int) string {
		for i := 0; ; i++ {
			if key := fmt.Sprint("k", i); h.engine().partition([]byte(key)).Number == partition {
				return key
			}
		}
	}
	first := keyIn(0)
	last := keyIn(len(h.engine().node.PartitionSet().Partitions()) - 1)
	for _, command := range []string{"MSET " + last + " 1 " + first + " 1\r\n", "MGET " + last + " " + first + "\r\n", "DEL " + last + " " + first + "\r\n"} {
		c := h.connect()
		done := make(chan string)
		stripe(last).Lock()
		go func() { done <- c.send(command) }()
		for deadline := time.Now().Add(timeout); stripe(first).TryLock(); time.Sleep(10 * time.Microsecond) {
			stripe(first).Unlock()
			if time.Now().After(deadline) {
				t.Fatalf("%s waits for one key without having locked the other", command)
			}
		}
		stripe(last).Unlock()
		if got := <-done; strings.HasPrefix(got, "-") {
			t.Errorf("%s returned %s, want no error", command, got)
		}
	}
}

func TestExec_RepliesOfATransactionAreBounded(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.OutputLimit = 1 << 20 }})
	c := h.connect()
	c.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$600000\r\n" + strings.Repeat("x", 600000) + "\r\n")
	if got := words(c.send("MULTI\r\nMGET k k k k\r\nINCR n\r\nEXEC\r\n")); !strings.HasPrefix(got, "+OK +QUEUED +QUEUED *2 -ERR the values exceed output-limit") || !strings.HasSuffix(got, " :1") {
		t.Errorf("values above output-limit: %.300s", got)
	}
	if got := words(c.send("MULTI\r\nSTRLEN k\r\nEXISTS k\r\nSTRLEN k\r\nGET n\r\nEXEC\r\n")); !strings.HasSuffix(got, "*4 :600000 :1 :600000 1") {
		t.Errorf("small replies about large values: %.300s", got)
	}
}

func TestExec_IsBoundedAndNeedsItsRightsAtTheEnd(t *testing.T) {
	h := guarded(t, harnessOptions{settings: func(c *config.Server) { c.MaxQueryBytes = 1 << 20 }})
	c := h.connect()
	c.send("AUTH shop shop\r\nMULTI\r\nSET shop:1 v\r\n")
	h.rewriteUsers("shop", authtest.Reader(""))
	if got := c.send("EXEC\r\nGET shop:1\r\n"); !strings.HasPrefix(got, "-EXECABORT Transaction discarded because of: NOPERM") || !strings.HasSuffix(got, "\r\n$-1\r\n") {
		t.Errorf("EXEC of a user who may only read by now: %q", got)
	}
	key := "shop:" + strings.Repeat("k", 300<<10)
	for i, want := range []string{"+OK", "+OK", "+OK", "-ERR the transaction is too large"} {
		if got := c.send(fmt.Sprintf("*2\r\n$5\r\nWATCH\r\n$%d\r\n%s\r\n", len(key), key)); !strings.HasPrefix(got, want) {
			t.Errorf("WATCH %d of a large key: %.100q, want %s", i, got, want)
		}
	}
}
