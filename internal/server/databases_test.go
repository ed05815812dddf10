//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestDatabases_AreSeparate(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		for _, test := range []struct {
			requests string
			want     []string
		}{
			{"SET k zero\r\nSELECT 15\r\nGET k\r\nSET k fifteen EX 100\r\nSELECT 0\r\nGET k\r\n", []string{"+OK", "+OK", "$-1", "+OK", "+OK", "$4", "zero"}},
			{"SELECT 16\r\nSELECT -1\r\nSELECT x\r\nGET k\r\n", []string{"-ERR DB index is out of range", "-ERR DB index is out of range", "-ERR value is not an integer", "$4", "zero"}},
			{"SELECT 15\r\nKEYS *\r\nDBSIZE\r\nSCAN 0 COUNT 1000 MATCH k*\r\nEXISTS k none\r\nRESET\r\nDBSIZE\r\n",
				[]string{"+OK", "*1", "$1", "k", ":1", "*2", "$1", "0", "*1", "$1", "k", ":1", "+RESET", ":1"}},
			{"INFO keyspace\r\n", []string{"$", "# Keyspace", "db0:keys=1,expires=0,avg_ttl=0", "db15:keys=1,expires=1,avg_ttl=0", ""}},
			// A transaction begins in the database of its connection, which has that one again if nothing is executed.
			{"SELECT 2\r\nMULTI\r\nSET t 2\r\nSELECT 3\r\nSET t 3\r\nSELECT 99\r\nEXEC\r\nGET t\r\nSELECT 2\r\nGET t\r\n",
				[]string{"+OK", "+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "*4", "+OK", "+OK", "+OK", "-ERR DB index", "$1", "3", "+OK", "$1", "2"}},
			{"SELECT 2\r\nMULTI\r\nSELECT 3\r\nDISCARD\r\nGET t\r\n", []string{"+OK", "+OK", "+QUEUED", "+OK", "$1", "2"}},
			{"SELECT 2\r\nMULTI\r\nSELECT 3\r\nNOSUCH\r\nEXEC\r\nGET t\r\n", []string{"+OK", "+OK", "+QUEUED", "-ERR", "-EXECABORT", "$1", "2"}},
			{"SELECT 2\r\nWATCH t\r\nSET t 2\r\nMULTI\r\nSELECT 3\r\nEXEC\r\nGET t\r\n", []string{"+OK", "+OK", "+OK", "+OK", "+QUEUED", "*-1", "$1", "2"}},
			{"SELECT 2\r\nWATCH t\r\nSELECT 3\r\nSET t 3\r\nMULTI\r\nPING\r\nEXEC\r\n", []string{"+OK", "+OK", "+OK", "+OK", "+OK", "+QUEUED", "*1", "+PONG"}},
			// So does a script. SELECT in it does not change the connection's.
			{"SELECT 2\r\nEVAL \"redis.call('SELECT',3) return {KEYS[1],redis.call('GET',KEYS[1])}\" 1 t\r\nGET t\r\n", []string{"+OK", "*2", "$1", "t", "$1", "3", "$1", "2"}},
			{"SELECT 2\r\nEVAL \"return redis.call('GET','t')\" 0\r\nMULTI\r\nSELECT 3\r\nEVAL \"return redis.call('GET',KEYS[1])\" 1 t\r\nEXEC\r\n",
				[]string{"+OK", "$1", "2", "+OK", "+QUEUED", "+QUEUED", "*2", "+OK", "$1", "3"}},
			{"SELECT 2\r\nWATCH t\r\nSET t 2\r\nMULTI\r\nSELECT 3\r\nEVAL x 0\r\nEXEC\r\nGET t\r\n", []string{"+OK", "+OK", "+OK", "+OK", "+QUEUED", "+QUEUED", "*-1", "$1", "2"}},
			{"SELECT 2\r\nFLUSHDB\r\nGET t\r\nSELECT 3\r\nGET t\r\nFLUSHALL\r\nDBSIZE\r\nSELECT 0\r\nDBSIZE\r\n", []string{"+OK", "+OK", "$-1", "+OK", "$1", "3", "+OK", ":0", "+OK", ":0"}},
			// Replies have keys as the client has sent them.
			{"SELECT 4\r\nRPUSH l a\r\nLMPOP 2 none l LEFT\r\n", []string{"+OK", ":1", "*2", "$1", "l", "*1", "$1", "a"}},
			{"SELECT 5\r\nSET m v EX 100\r\nMOVE m 6\r\nMOVE m 6\r\nEXISTS m\r\nSET m w\r\nMOVE m 6\r\nSELECT 6\r\nGET m\r\nTTL m\r\n", []string{"+OK", "+OK", ":1", ":0", ":0", "+OK", ":0", "+OK", "$1", "v", ":100"}},
			{"SELECT 5\r\nMOVE m 5\r\nMOVE m 16\r\nMOVE m x\r\nMULTI\r\nMOVE m 7\r\nEXEC\r\nEVAL \"redis.call('SELECT',7) return redis.call('MOVE','m',5)\" 0\r\nGET m\r\n",
				[]string{"+OK", "-ERR source and destination objects are the same", "-ERR DB index is out of range", "-ERR value is not an integer", "+OK", "+QUEUED", "*1", ":1", ":1", "$1", "w"}},
			{"SELECT 0\r\nSET s zero\r\nSWAPDB 0 8\r\nEXISTS s\r\nSET s new\r\nSELECT 8\r\nGET s\r\nSWAPDB 8 0\r\nGET s\r\nSWAPDB 8 8\r\nSWAPDB x 99\r\nSWAPDB 99 x\r\nSWAPDB 0 16\r\n",
				[]string{"+OK", "+OK", "+OK", ":0", "+OK", "+OK", "$4", "zero", "+OK", "$3", "new", "+OK", "-ERR invalid first DB index", "-ERR invalid second DB index", "-ERR DB index is out of range"}},
			// SWAPDB changes the watched keys that exist in one of the databases.
			{"SELECT 9\r\nWATCH absent\r\nSWAPDB 9 10\r\nMULTI\r\nPING\r\nEXEC\r\n", []string{"+OK", "+OK", "+OK", "+OK", "+QUEUED", "*1", "+PONG"}},
			{"SELECT 9\r\nMULTI\r\nSET w 1\r\nSELECT 10\r\nSET w 2\r\nEXEC\r\nWATCH w\r\nSWAPDB 9 10\r\nMULTI\r\nPING\r\nEXEC\r\nGET w\r\n",
				[]string{"+OK", "+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3", "+OK", "+OK", "+OK", "+OK", "+OK", "+OK", "+QUEUED", "*-1", "$1", "1"}},
		} {
			ask(t, h.dial(), test.requests, test.want...)
		}
	})
}

// Keys that look like stored keys of another database are ordinary keys of their own.
func TestDatabases_KeepKeysThatBeginLikeStoredKeys(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	if got := c.send("SELECT 1\r\nSET k one\r\nSELECT 0\r\n"); got != "+OK\r\n+OK\r\n+OK\r\n" {
		t.Fatal(got)
	}
	const odd = "*2\r\n$3\r\nGET\r\n$5\r\n\x00db1k\r\n"
	if got := c.send(odd); got != "$-1\r\n" {
		t.Errorf("database 0 shows the key of database 1: %q", got)
	}
	if got := c.send("SELECT 3\r\nCLIENT INFO\r\nSELECT 0\r\n"); !strings.Contains(got, " db=3 ") {
		t.Errorf("CLIENT INFO after SELECT 3 returned %q, want db=3", got)
	}
	c.send("*3\r\n$3\r\nSET\r\n$5\r\n\x00db1k\r\n$4\r\nzero\r\n")
	if got := c.send(odd + "KEYS *\r\nSELECT 1\r\nGET k\r\n"); got != "$4\r\nzero\r\n*1\r\n$5\r\n\x00db1k\r\n+OK\r\n$3\r\none\r\n" {
		t.Errorf("the replies are %q, want a key that looks like one of database 1 to stay in database 0", got)
	}
}

func TestDatabases_UsersHaveTheSamePrefixesInEveryDatabase(t *testing.T) {
	c := guarded(t, harnessOptions{}).connect()
	if got := c.send("AUTH shop shop\r\nSELECT 1\r\nSET shop:1 x\r\nSET other x\r\nKEYS *\r\nEXISTS shop:1\r\n"); !strings.HasPrefix(got, "+OK\r\n+OK\r\n+OK\r\n-NOPERM") || !strings.HasSuffix(got, "*1\r\n$6\r\nshop:1\r\n:1\r\n") {
		t.Errorf("the replies in database 1 are %q, want access to shop:1 only", got)
	}
}

func TestDatabases_WorkInACluster(t *testing.T) {
	c := newForwardingHarness(t, func(*Options) {}).connect()
	c.ses.AttachProxy()
	for _, test := range []struct{ requests, want string }{
		{"SET k zero\r\nSELECT 2\r\nGET k\r\nSET k two\r\nSET {k}1 x\r\nMGET k {k}1\r\n", "+OK\r\n+OK\r\n$-1\r\n+OK\r\n+OK\r\n*2\r\n$3\r\ntwo\r\n$1\r\nx\r\n"},
		{"DBSIZE\r\nKEYS k*\r\nSCAN 0 COUNT 1000 MATCH k\r\nSELECT 0\r\nDBSIZE\r\nKEYS *\r\nGET k\r\n", ":2\r\n*1\r\n$1\r\nk\r\n*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n+OK\r\n:1\r\n*1\r\n$1\r\nk\r\n$4\r\nzero\r\n"},
		{"SELECT 2\r\nEVAL \"return redis.call('GET',KEYS[1])\" 1 k\r\nMULTI\r\nSELECT 0\r\nGET k\r\nEXEC\r\n", "+OK\r\n$3\r\ntwo\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$4\r\nzero\r\n"},
		{"SELECT 2\r\nSET m x\r\nMOVE m 3\r\nEXISTS m\r\nSELECT 3\r\nGETDEL m\r\n", "+OK\r\n+OK\r\n:1\r\n:0\r\n+OK\r\n$1\r\nx\r\n"},
		{"SELECT 2\r\nFLUSHDB\r\nDBSIZE\r\nSELECT 0\r\nDBSIZE\r\n", "+OK\r\n+OK\r\n:0\r\n+OK\r\n:1\r\n"},
	} {
		if got := c.send(test.requests); got != test.want {
			t.Errorf("%q\n%q, want\n%q", test.requests, got, test.want)
		}
	}
}

// Readers of several partitions see either the databases before SWAPDB or those after it.
func TestSwapDB_DatabasesAreExchangedAtOneMoment(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	const keys = 64
	load := ""
	get := "MGET"
	for i := range keys {
		load += fmt.Sprintf("SET k%d zero\r\n", i)
		get += fmt.Sprintf(" k%d", i)
	}
	c := h.connect()
	c.send(load + "SET more x\r\nSELECT 1\r\n" + strings.ReplaceAll(load, "zero", "one1"))
	var done atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		defer done.Store(true)
		swapper := h.connect()
		for range 300 {
			if got := swapper.send("SWAPDB 0 1\r\n"); got != "+OK\r\n" {
				t.Errorf("SWAPDB 0 1 returned %q, want OK", got)
				return
			}
		}
	})
	seen := map[string]bool{}
	for !done.Load() {
		got := c.send(get + "\r\n")
		zero := strings.Count(got, "zero")
		one := strings.Count(got, "one1")
		if zero+one != keys || zero*one != 0 {
			t.Fatalf("%d values of one database and %d of the other", zero, one)
		}
		size := c.send("DBSIZE\r\n")
		seen[fmt.Sprint(one > 0, size)] = true
		if size != ":64\r\n" && size != ":65\r\n" {
			t.Fatalf("DBSIZE: %q", size)
		}
	}
	wg.Wait()
}
