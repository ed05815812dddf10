//go:build integration || long

package server_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run MIGRATE between two servers in the test process. onDrivers runs a test once for
// each network driver, "loops" (event loops) and "streams" (goroutines per connection), and listen
// opens the TCP port of the server with that driver. pipeline sends several commands to a server in
// one write. Each Want gives the expected reply, in which a trailing "..." matches any suffix,
// followed by the command.

// This test migrates keys from database 2 of one server to database 3 of another. It also checks
// that TTLs are preserved, that an existing key is overwritten only with REPLACE, and that MIGRATE
// is rejected inside a transaction.
func TestMigrate_MovesKeysOfAllTypes(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		from := harness.New(t, harness.Options{})
		to := harness.New(t, harness.Options{})
		listen(from, driver)
		listen(to, driver)
		hostPort := strings.Replace(to.Server.Addr().String(), ":", " ", 1)
		pipeline(from, func(p *resptest.Pipeline) {
			p.Want("+OK", "SELECT 2")
			p.Want("+OK", "SET s v PX 100000")
			p.Want(2, "RPUSH l 1 2")
			p.Want(1, "HSET h f v")
			p.Want(1, "ZADD z 1.5 m")
			p.Want("1-1", "XADD x 1-1 f v")
			// After the address come the key (empty when KEYS is used), the target database and a
			// timeout in milliseconds. The key "none" does not exist and is skipped.
			p.Want("+OK", "MIGRATE "+hostPort+` "" 3 5000 KEYS s l h z x none`)
			p.Want(0, "DBSIZE")
			p.Want("+NOKEY", "MIGRATE "+hostPort+" s 3 5000")
		})
		pipeline(to, func(p *resptest.Pipeline) {
			p.Want("+OK", "SELECT 3")
			p.Want(5, "DBSIZE")
			p.Want("v", "GET s")
			// The fake clocks have not advanced, so the whole TTL remains.
			p.Want(100, "TTL s")
			p.Want([]any{"1", "2"}, "LRANGE l 0 -1")
			p.Want("1.5", "ZSCORE z m")
			p.Want(1, "XLEN x")
		})
		pipeline(from, func(p *resptest.Pipeline) {
			p.Want("+OK", "SELECT 2")
			p.Want("+OK", "SET s new")
			p.Want("-ERR Target instance replied with error: BUSYKEY Target key name already exists....",
				"MIGRATE "+hostPort+" s 3 5000")
			p.Want("+OK", "MIGRATE "+hostPort+" s 3 5000 COPY REPLACE")
			p.Want("new", "GET s")
			p.Want("+OK", "MULTI")
			p.Want("-ERR Command not allowed inside a transaction...", "MIGRATE "+hostPort+" s 3 5000")
		})
		pipeline(to, func(p *resptest.Pipeline) {
			p.Want("+OK", "SELECT 3")
			p.Want("new", "GET s")
		})
	})
}

// One client keeps writing a key while another migrates it. Once the key is gone from the source,
// the target must hold the last write that the source acknowledged.
func TestMigrate_DoesNotLoseConcurrentWrites(t *testing.T) {
	t.Parallel()
	from := harness.New(t, harness.Options{})
	to := harness.New(t, harness.Options{})
	listen(to, "streams")
	hostPort := strings.Replace(to.Server.Addr().String(), ":", " ", 1)
	mover := from.Connect()
	reader := to.Connect()
	// The outcome depends on timing, so repeat the race 5 times, or 30 times with the "long" build
	// tag.
	for round := range suite.Size(5, 30) {
		key := fmt.Sprint("k", round)
		mover.Do("SET " + key + " 0")
		var lastAcked atomic.Int64
		var writer sync.WaitGroup
		writeConn := from.Connect()
		started := make(chan struct{})
		// Because of XX, the writer stops as soon as the key has left the source.
		writer.Go(func() {
			for n := int64(1); ; n++ {
				if writeConn.Do(fmt.Sprintf("SET %s %d XX", key, n)) != "+OK\r\n" {
					return
				}
				if lastAcked.Store(n); n == 3 {
					close(started)
				}
			}
		})
		<-started
		// Retry for as long as the concurrent writes make MIGRATE fail with TRYAGAIN.
		for reply := ""; reply != "+OK\r\n"; {
			if reply = mover.Do("MIGRATE " + hostPort + " " + key + " 0 5000 REPLACE"); reply != "+OK\r\n" &&
				!strings.HasPrefix(reply, "-TRYAGAIN") {
				t.Fatalf("MIGRATE = %q, want OK or TRYAGAIN", reply)
			}
		}
		writer.Wait()
		reader.Want(fmt.Sprint(lastAcked.Load()), "GET", key)
	}
}
