//go:build integration || long

package server_test

import (
	"io"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This test checks that MULTI, EXEC, DISCARD and WATCH behave as they do in Redis. onServers runs
// it for every combination of network driver and fsync policy, and each call to pipeline sends its
// commands together on a new connection.
//
// Each p.Want call takes the expected reply first and then the command. An expected string that
// ends in "..." matches by prefix, and the key "none" normally does not exist.
func TestExec_MatchesRedis(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness.Harness) {
		// Each part depends on the keys left behind by the earlier ones.
		checkQueuedCommands(h)
		checkTransactionControl(h)
		checkWatch(h)
	})
}

func checkQueuedCommands(h *harness.Harness) {
	// Each command sees the writes that precede it.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET a 1")
		p.Want("+QUEUED", "INCR a")
		p.Want("+QUEUED", "GET a")
		p.Want("+QUEUED", "GET none")
		p.Want([]any{"+OK", 2, "2", nil}, "EXEC")
		p.Want("2", "GET a")
	})

	// Commands may have several keys, or none.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "MSET a x b y c z")
		p.Want("+QUEUED", "MGET c none a")
		p.Want("+QUEUED", "EXISTS a b none")
		p.Want("+QUEUED", "DEL a b none")
		p.Want("+QUEUED", "PING")
		p.Want("+QUEUED", "ECHO hi")
		p.Want([]any{"+OK", []any{"z", nil, "x"}, 2, 2, "+PONG", "hi"}, "EXEC")
	})

	// An error during EXEC affects only the command that caused it.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET s x")
		p.Want("+QUEUED", "INCR s")
		p.Want("+QUEUED", "SET s y")
		p.Want([]any{"+OK", "-ERR value is not an integer...", "+OK"}, "EXEC")
		p.Want("y", "GET s")
	})

	// An error while queueing aborts the whole transaction.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET s z")
		p.Want("-ERR unknown command...", "NOSUCH")
		p.Want("-ERR wrong number...", "GET")
		p.Want("-EXECABORT...", "EXEC")
		p.Want("y", "GET s")
	})

	// A key of the wrong type is an error during EXEC.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want(1, "RPUSH list a")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "TYPE list")
		p.Want("+QUEUED", "TYPE s")
		p.Want("+QUEUED", "GET list")
		p.Want("+QUEUED", "DEL list")
		p.Want([]any{"+list", "+string", "-WRONGTYPE...", 1}, "EXEC")
	})

	// Server commands such as CONFIG can be queued.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET c 1")
		p.Want("+QUEUED", "CONFIG GET databases")
		p.Want([]any{"+OK", []any{"databases", "16"}}, "EXEC")
	})

	// Server commands can also be queued together with a script.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET c 2")
		p.Want("+QUEUED", "CLIENT ID")
		p.Want("+QUEUED", `EVAL "return 1" 0`)
		p.Want([]any{"+OK", resptest.AnyInt, 1}, "EXEC")
		p.Want("2", "GET c")
	})

	// SAVE cannot be queued.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("-ERR Command not allowed inside a transaction...", "SAVE")
		p.Want("-EXECABORT...", "EXEC")
	})
}

func checkTransactionControl(h *harness.Harness) {
	// MULTI and WATCH are rejected inside a transaction, but do not abort it.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("-ERR MULTI calls can not be nested...", "MULTI")
		p.Want("-ERR WATCH inside MULTI...", "WATCH s")
		p.Want("+QUEUED", "SET s w")
		p.Want([]any{"+OK"}, "EXEC")
	})

	// DISCARD discards the queued commands.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET s 1")
		p.Want("+OK", "DISCARD")
		p.Want("w", "GET s")
		p.Want("-ERR EXEC without MULTI...", "EXEC")
		p.Want("-ERR DISCARD without MULTI...", "DISCARD")
	})

	// An EXEC that is rejected ends the transaction, and unwatches the keys even without MULTI.
	const rejected = "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command"
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 1")
		p.Want(rejected, "EXEC NOW")
		p.Want("w", "GET s")
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "WATCH s")
		p.Want("+OK", "SET s in-2")
		p.Want(rejected, "exec NOW")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "GETDEL s")
		p.Want([]any{"in-2"}, "EXEC")
	})

	// The other control commands only make the transaction fail if they are rejected.
	for _, invalid := range []string{"DISCARD NOW", "MULTI NOW", "WATCH", "UNWATCH s", "RESET NOW"} {
		pipeline(h, func(p *resptest.Pipeline) {
			p.Want("+OK", "MULTI")
			p.Want("-ERR wrong number...", invalid)
			p.Want("+QUEUED", "SET s 1")
			p.Want("-EXECABORT Transaction discarded because of previous errors.", "EXEC")
		})
	}

	// RESET discards the queued commands too.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET s 1")
		p.Want("+RESET", "RESET")
		p.Want("w", "GET s")
		p.Want("+OK", "MULTI")
		p.Want([]any{}, "EXEC")
	})

	// QUIT is not queued.
	c := dialRESP(h)
	c.SendAll("MULTI", "SET s 1", "QUIT", "GET s")
	rest, err := io.ReadAll(c)
	if err != nil {
		h.T.Fatal(err)
	}
	// These are the replies to MULTI, SET and QUIT. The connection closes before GET runs.
	resptest.Check(h.T, string(rest), "+OK", "+QUEUED", "+OK")
}

func checkWatch(h *harness.Harness) {
	// EXEC runs if the watched keys are unchanged.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "WATCH s none")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET s 1")
		p.Want([]any{"+OK"}, "EXEC")
		p.Want("1", "GET s")
	})

	// The client's own write to a watched key aborts the transaction.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "WATCH s")
		p.Want("+OK", "SET s 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET s 3")
		p.Want("+QUEUED", "SET t 3")
		p.Want(resptest.NilArray, "EXEC")
		p.Want("2", "GET s")
		p.Want(nil, "GET t")
	})

	// After UNWATCH, the write no longer aborts the transaction.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "WATCH s")
		p.Want("+OK", "SET s 4")
		p.Want("+OK", "UNWATCH")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET s 5")
		p.Want([]any{"+OK"}, "EXEC")
	})

	// Creating a watched key counts as a change, and aborts even an empty transaction.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "WATCH none")
		p.Want("+OK", "SET none 1")
		p.Want("+OK", "MULTI")
		p.Want(resptest.NilArray, "EXEC")
		p.Want(1, "DEL none")
	})

	// EXEC clears the watched keys.
	pipeline(h, func(p *resptest.Pipeline) {
		p.Want("+OK", "WATCH s")
		p.Want("+OK", "MULTI")
		p.Want([]any{}, "EXEC")
		p.Want("+OK", "SET s 6")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "GET s")
		p.Want([]any{"6"}, "EXEC")
	})
}

// A user who loses write permission between queuing a command and EXEC must not be able to run the
// transaction. The test then checks that MaxQueryBytes limits the size of a transaction.
func TestExec_RechecksPermissionsAndLimitsSize(t *testing.T) {
	h := newAuthHarness(t, harness.Options{Settings: func(c *config.Server) { c.MaxQueryBytes = 1 << 20 }})
	c := h.Connect()
	c.Want("+OK", "AUTH shop shop")
	c.Want("+OK", "MULTI")
	c.Want("+QUEUED", "SET shop:1 v")
	// The user "shop" could write keys that start with "shop:". Make it read-only while its SET is
	// queued.
	rewriteUsers(h, "shop", authtest.Reader(""))
	c.Want("-EXECABORT Transaction discarded because of: NOPERM...", "EXEC")
	c.Want(nil, "GET shop:1")

	// Watched keys count toward the size of a transaction. The fourth key of 300 KiB exceeds the
	// limit of 1 MiB.
	key := "shop:" + strings.Repeat("k", 300<<10)
	for _, suffix := range []string{"a", "b", "c", "a"} { // a key that is watched again counts once
		c.Want("+OK", "WATCH", key+suffix)
	}
	c.Want("-ERR the transaction is too large...", "WATCH", key)
}

func TestExec_FailsIfAControlCommandWasDenied(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("+OK", "ACL SETUSER app on >a ~* +@all -discard -watch")
	c.Want("+OK", "AUTH app a")
	for _, denied := range []string{"DISCARD", "WATCH k"} {
		c.Want("+OK", "MULTI")
		c.Want("+QUEUED", "SET k v")
		c.Want("-NOPERM...", denied)
		c.Want("-EXECABORT...", "EXEC")
	}
	c.Want(nil, "GET k")
}
