//go:build integration || long

package server

import (
	"math/rand/v2"
	"testing"
)

// Commands with keys in several partitions, and SORT, which finds keys by patterns, work as on a server with one table.
func TestSort_CommandsReachAllKeysOfANode(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		for _, test := range []struct {
			requests string
			want     []string
		}{
			{"RANDOMKEY\r\nSET only 1\r\nRANDOMKEY\r\nRENAME only other\r\nRANDOMKEY\r\nRENAME other \"\"\r\nRANDOMKEY\r\nDEL \"\"\r\n",
				[]string{"$-1", "+OK", "$4", "only", "+OK", "$5", "other", "+OK", "$0", "", ":1"}},
			{"MSET a 1 b 2 c 3\r\nRENAME a x\r\nCOPY b y\r\nCOPY b c\r\nRENAMENX b c\r\nMGET a b c x y\r\n", []string{"+OK", "+OK", ":1", ":0", ":0", "*5", "$-1", "$1", "2", "$1", "3", "$1", "1", "$1", "2"}},
			{"RPUSH ids 1 2 3\r\nMSET w_1 9 w_2 8 w_3 7\r\nSORT ids BY w_* GET w_*\r\n", []string{":3", "+OK", "*3", "$1", "7", "$1", "8", "$1", "9"}},
			{"SORT ids BY w_* STORE to\r\nLRANGE to 0 -1\r\n", []string{":3", "*3", "$1", "3", "$1", "2", "$1", "1"}},
			{"MULTI\r\nSET w_2 0\r\nSORT_RO ids BY w_* LIMIT 0 1\r\nRANDOMKEY\r\nDISCARD\r\n", []string{"+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+OK"}},
			{"MULTI\r\nSET w_2 0\r\nSORT_RO ids BY w_* LIMIT 0 1\r\nEXEC\r\n", []string{"+OK", "+QUEUED", "+QUEUED", "*2", "+OK", "*1", "$1", "2"}},
			{
				"EVAL \"redis.call('set', 'w_1', -1) redis.call('sort', 'ids', 'by', 'w_*', 'store', 'to') return redis.call('sort_ro', 'ids', 'by', 'w_*', 'get', 'w_*')\" 0\r\nLINDEX to 0\r\n",
				[]string{"*3", "$2", "-1", "$1", "0", "$1", "7", "$1", "1"},
			},
			{"EVAL \"return redis.call('randomkey') and 1\" 0\r\n", []string{":1"}},
			{"SORT ids DESC\r\nSORT ids FOO\r\n", []string{"*3", "$1", "3", "$1", "2", "$1", "1", "-ERR syntax error"}},
		} {
			ask(t, h.dial(), test.requests, test.want...)
		}
	})
}

// The patterns show that the keys are in the partition of the sorted one, so SORT needs no coordinator.
func TestSort_InAClusterStaysInItsPartition(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	c.input("RPUSH {a}ids 1 2\r\nMSET {a}w_1 9 {a}w_2 8\r\nSORT {a}ids BY {a}w_* STORE {a}to\r\n")
	p.commit(3)
	if got, want := c.ready(), ":2\r\n+OK\r\n:2\r\n"; got != want {
		t.Fatalf("%q, want %q", got, want)
	}
	p.work(t, rand.New(rand.NewPCG(1, 1)))
	const reads = "LINDEX {a}to 0\r\nSORT {a}ids BY w_{a}_* GET {a}w_*\r\n"
	if got, want := c.send(reads), "$1\r\n2\r\n*2\r\n$1\r\n9\r\n$1\r\n8\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// Keys that commands find or repeat are those of the connection's database.
func TestSort_KeysHaveTheirDatabase(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		for _, test := range []struct {
			requests string
			want     []string
		}{
			{"SELECT 3\r\nRPUSH ids 1 2\r\nMSET w_1 9 w_2 8\r\nSORT ids BY w_* GET w_*\r\n", []string{"+OK", ":2", "+OK", "*2", "$1", "8", "$1", "9"}},
			{"SORT ids BY w_*\r\nRANDOMKEY\r\n", []string{"*0", "$-1"}},
			{"SELECT 3\r\nXADD s 1-1 a b\r\nXREAD STREAMS s 0\r\n", []string{"+OK", "$3", "1-1", "*1", "*2", "$1", "s", "*1", "*2", "$3", "1-1", "*2", "$1", "a", "$1", "b"}},
			{"SELECT 3\r\nXPENDING s g\r\n", []string{"+OK", "-NOGROUP No such key 's' or consumer group 'g'"}},
			{"SELECT 3\r\nCOPY ids ids DB 4\r\nCOPY ids ids DB 3\r\nCOPY ids to DB 0\r\nSELECT 4\r\nLLEN ids\r\nRANDOMKEY\r\nSELECT 0\r\nLLEN to\r\n", []string{"+OK", ":1", "-ERR source", ":1", "+OK", ":2", "$3", "ids", "+OK", ":2"}},
			{"COPY to ids DB 4\r\nCOPY to ids DB 4 REPLACE\r\nCOPY to ids DB 16\r\n", []string{":0", ":1", "-ERR DB index is out of range"}},
		} {
			ask(t, h.dial(), test.requests, test.want...)
		}
	})
}
