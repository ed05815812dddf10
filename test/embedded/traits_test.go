//go:build integration || long

package embedded

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the rules for which commands may run in a transaction, in a script, on a
// subscribed connection, or during CLIENT PAUSE. The behavior must match the flags that COMMAND
// INFO reports, on every kind of server.
//
// The tests run on a simulated clock, and a router is a proxy in front of a cluster.
// resptest.Dial(t, addr, commands...) connects and runs setup commands. c.Want(reply, command...)
// checks a reply, where a trailing "..." matches any suffix and resptest.Any matches anything but
// an error. oneScript is the script "return 1", oneDigest is its SHA-1 digest, and oneLibrary is a
// small function library.

// withEachKindOfServer runs test against a standalone node, a cluster node, and a router.
func withEachKindOfServer(t *testing.T, test func(t *testing.T, addr string)) {
	withPool(t, func(p *pool) {
		for _, addr := range []string{vegadbtest.Start(p.t).Addr(), p.addrs[1], p.addrs[poolNodes]} {
			test(p.t, addr)
		}
	})
}

// exampleRequest returns an example request for a command, with a valid number of arguments.
func exampleRequest(spec *command.Spec) []string {
	words := strings.Split(spec.FullName(), "|")
	if example := exampleArguments[spec.FullName()]; !strings.Contains(example, `"`) {
		words = append(words, strings.Fields(example)...)
	}
	for !spec.ArityOK(len(words)) {
		words = append(words, "1")
	}
	return words
}

// eachCommandInfo calls check for each command, passing a new connection and the flags that COMMAND
// INFO reports for the command.
func eachCommandInfo(t *testing.T, check func(c *resptest.Client, spec *command.Spec, flags []string)) {
	withEachKindOfServer(t, func(t *testing.T, addr string) {
		for id := range types.Table().MaxID() + 1 {
			spec := types.Table().ByID(uint16(id))
			if len(spec.Subs) > 0 {
				continue
			}
			c := resptest.Dial(t, addr)
			info := resptest.Elements(c.Do("COMMAND INFO", spec.FullName()))[0]
			// An entry of COMMAND INFO starts with the name, the arity and the flags.
			check(c, spec, resptest.Strings(resptest.Elements(info)[2]))
			c.Close()
		}
	})
}

func TestCommandInfo_NoMultiMarksExactlyTheCommandsThatMultiRejects(t *testing.T) {
	eachCommandInfo(t, func(c *resptest.Client, spec *command.Spec, flags []string) {
		// Skip commands such as EXEC and DISCARD, which are not queued.
		if spec.Role == command.RoleControl {
			return
		}
		c.Want("+OK", "MULTI")
		c.Want("+QUEUED", "SET before 1")
		reply := c.Do(exampleRequest(spec))
		if strings.Contains(reply, "inside a transaction") != slices.Contains(flags, "no_multi") {
			c.T.Errorf("%s has the flags %s, but returned %q inside MULTI", spec.FullName(), flags, reply)
		}
		if spec.Keyed() || !resptest.Match(reply, "+QUEUED") {
			return
		}
		c.Want("+QUEUED", "ECHO after")
		replies := resptest.Elements(c.Do("EXEC"))
		if len(replies) != 3 || !resptest.Match(replies[2], "after") || strings.Contains(replies[1], "not allowed") {
			c.T.Errorf("EXEC with %s returned %.200q, want its reply between the other two", spec.FullName(), replies)
		}
	})
}

func TestCommandInfo_NoScriptMarksExactlyTheCommandsThatScriptsCannotCall(t *testing.T) {
	eachCommandInfo(t, func(c *resptest.Client, spec *command.Spec, flags []string) {
		reply := c.Do("EVAL", "return redis.pcall(unpack(ARGV))", 0, exampleRequest(spec))
		if strings.Contains(reply, "command is not allowed from script") != slices.Contains(flags, "noscript") {
			c.T.Errorf("%s has the flags %s, but returned %.200q in a script", spec.FullName(), flags, reply)
		}
	})
}

func TestSubscriber_MaySendOnlyWhatRedisAllows(t *testing.T) {
	allowed := regexp.MustCompile(`^([ps]?(un)?subscribe|ping|quit|reset)$`)
	eachCommandInfo(t, func(c *resptest.Client, spec *command.Spec, _ []string) {
		if spec.Keyed() || allowed.MatchString(spec.FullName()) {
			return
		}
		c.Want(resptest.Any, "SUBSCRIBE __keyspace@0__:k")
		want := "-ERR Can't execute..."
		if spec.FullName() == "exec" {
			want = "-EXECABORT Transaction discarded because of: Can't execute..."
		}
		c.Want(want, exampleRequest(spec))
	})
}

// CLIENT LIST and CLIENT KILL have to contact the other servers. Inside a transaction, their
// replies must still appear in order, and later commands must wait for EXEC.
func TestExec_WaitsForCommandsThatAskOtherServers(t *testing.T) {
	withEachKindOfServer(t, func(t *testing.T, addr string) {
		victim := resptest.Dial(t, addr, "CLIENT SETNAME victim")
		c := resptest.Dial(t, addr, "HELLO 3", "SET n 0", "CLIENT TRACKING ON", "MULTI",
			"CLIENT LIST NAME victim", "GET n", "CLIENT KILL NAME victim", "SELECT 1")
		c.Pipelined(func(p *resptest.Pipeline) {
			p.Want([]any{resptest.Contains("name=victim"), "0", 1, "+OK"}, "EXEC")
			p.Want(nil, "GET n")
		})
		victim.WantClosed()

		// With replies off, the transaction must run silently. The only reply is to CLIENT REPLY
		// ON.
		muted := resptest.Dial(t, addr)
		muted.SendAll("CLIENT REPLY OFF", "MULTI", "INCR n", "CLIENT LIST", "CLIENT LIST", "EXEC", "CLIENT REPLY ON")
		muted.WantNext("+OK")
		muted.Want("1", "GET n")
		// The GET in the first transaction must have been tracked.
		c.Until("invalidate n")
	})
}

func TestExec_IsCountedOnceIfItWaitsForOtherServers(t *testing.T) {
	withEachKindOfServer(t, func(t *testing.T, addr string) {
		c := resptest.Dial(t, addr, "CONFIG RESETSTAT",
			"MULTI", "CLIENT LIST", "EXEC",
			"MULTI", "SET k v", "CLIENT LIST", "EXEC")
		c.Want(resptest.Contains("cmdstat_exec:calls=2,"), "INFO commandstats")
	})
}

func TestExec_InfoCountsTheKeysOfTheCluster(t *testing.T) {
	withEachKindOfServer(t, func(t *testing.T, addr string) {
		c := resptest.Dial(t, addr, "MSET a 1 b 2 c 3", "MULTI", "INFO keyspace")
		c.Want([]any{resptest.Contains("db0:keys=3,")}, "EXEC")
	})
}

// CONFIG SET applies to every node. One of three nodes stops before EXEC, so the reply must report
// that the change reached only two. initialUsers defines the administrator "ops" with the password
// "old".
func TestExec_ConfigSetNamesANodeThatItHasMissed(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, cluster usersCluster) {
		c := resptest.Dial(t, cluster.Nodes()[0].Addr(), "AUTH ops old", "MULTI", "CONFIG SET maxmemory 1gb")
		cluster.stop(2)
		c.Want([]any{"-ERR only 2 of 3..."}, "EXEC")
	})
}

func TestClientPause_WriteStopsExactlyWhatMayWrite(t *testing.T) {
	const (
		reader  = `"#!lua flags=no-writes\nreturn 1"`
		library = "#!lua name=shop\nlocal function one() return 1 end\nredis.register_function('poke', one)\n" +
			"redis.register_function{function_name='peek', callback=one, flags={'no-writes'}}"
	)
	withEachKindOfServer(t, func(t *testing.T, addr string) {
		admin := resptest.Dial(t, addr, "SCRIPT LOAD "+oneScript)
		admin.Want("shop", "FUNCTION LOAD REPLACE", library)
		digest := admin.Words("SCRIPT LOAD " + reader)
		// Each entry is a pipeline and whether it must wait for the pause to end. The function
		// "peek" is declared no-writes, and "poke" is not.
		for lines, wantWait := range map[string]bool{
			"MULTI; GET k; DBSIZE; MEMORY STATS; EXEC": false,
			"MULTI; FCALL peek 0; GET k; EXEC":         false,
			// VEGA EXEC is a whole transaction in one request: here 0 watched keys and one command
			// of 2 words.
			"VEGA EXEC 0 2 GET k":                    false,
			"EVAL " + reader + " 0":                  false,
			"EVALSHA " + digest + " 0":               false,
			"EVAL_RO " + oneScript + " 0":            false,
			"FUNCTION LIST; FUNCTION DUMP; FT._LIST": false,

			"MULTI; GET k; SET k v; EXEC":             true,
			"MULTI; PUBLISH a b; EXEC":                true,
			"MULTI; FCALL peek 0; FCALL poke 0; EXEC": true,
			"FCALL peek 0; FCALL poke 0":              true,
			"VEGA EXEC 0 3 SET k v":                   true,
			"EVAL " + oneScript + " 0":                true,
			"EVALSHA " + oneDigest + " 0":             true,
			"FUNCTION LOAD REPLACE " + oneLibrary:     true,
		} {
			admin.Want("+OK", "CLIENT PAUSE 1000 WRITE")
			began := time.Now()
			replies := resptest.Split(resptest.Dial(t, addr).DoAll(strings.Split(lines, "; ")...))
			resptest.Check(t, replies[len(replies)-1], resptest.Any)
			if waited := time.Since(began) > 500*time.Millisecond; waited != wantWait {
				t.Errorf("%s at %s: waited %v, want %v", lines, addr, waited, wantWait)
			}
			admin.Want("+OK", "CLIENT UNPAUSE")
		}
	})
}
