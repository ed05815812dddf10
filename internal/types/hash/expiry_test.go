package hash_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check the expiry of individual hash fields. They use a commandtest.Executor, x, which
// runs commands on an in-memory store. x.Line executes one command and returns its raw RESP2 reply,
// x.Now is a fake clock in milliseconds, and x.Apply applies the log entry in x.Entry as a replica
// would.

// A write removes only a limited number of expired fields. The test creates more than that number
// (f0, f1 and so on) along with four fields that never expire, and checks that the leftover expired
// fields are invisible to every command. Each expected value is a prefix of the raw RESP reply.
func TestHExpire_ManyExpiredFieldsAreAbsent(t *testing.T) {
	const fields = 2*command.MaxExpiredPerWrite + 10
	x := commandtest.New(t, types.Table(), 2)
	fill := func() {
		x.Line("DEL h")
		for i := range fields {
			x.Line(fmt.Sprintf("HSETEX h PX 10 FIELDS 1 f%d 1", i))
		}
		x.Line("HSET h stays 1 all 1 the 1 time 1")
		x.Now += 10
	}
	for request, want := range map[string]string{
		// f1, f500 and f501 have expired, whereas "stays" and "all" have not. In RESP, ":n" is an
		// integer, "$-1" is null and "*n" starts an array of n elements. The expiry commands return
		// -2 for a missing field and -1 for a field without an expiry.
		"HLEN h":                             ":4\r\n",
		"HGET h f500":                        "$-1\r\n",
		"HDEL h f500 f501 stays":             ":1\r\n",
		"HSET h f500 2 f501 2 stays 2":       ":2\r\n",
		"HSETNX h f500 2":                    ":1\r\n",
		"HINCRBY h f500 5":                   ":5\r\n",
		"HEXPIRE h 10 FIELDS 1 f500":         "*1\r\n:-2\r\n",
		"HPERSIST h FIELDS 1 f500":           "*1\r\n:-2\r\n",
		"HTTL h FIELDS 1 f500":               "*1\r\n:-2\r\n",
		"HGETDEL h FIELDS 1 f500":            "*1\r\n$-1\r\n",
		"HGETEX h FIELDS 1 f500":             "*1\r\n$-1\r\n",
		"HSETEX h FXX FIELDS 1 f500 1":       ":0\r\n",
		"HSETEX h KEEPTTL FIELDS 1 f500 1":   ":1\r\n",
		"HRANDFIELD h 1000000":               "*4\r\n",
		"HSCAN h 0 COUNT 10000 MATCH *tay*":  "*2\r\n$1\r\n0\r\n*2\r\n$5\r\nstays\r\n$1\r\n1\r\n",
		"HSCAN h 0 COUNT 10000 MATCH f5?1":   "*2\r\n$1\r\n0\r\n*0\r\n",
		"HRANDFIELD h 0 WITHVALUES":          "*0\r\n",
		"HGETALL h":                          "*8\r\n",
		"HMGET h f500 stays":                 "*2\r\n$-1\r\n$1\r\n1\r\n",
		"HSTRLEN h f500":                     ":0\r\n",
		"HEXISTS h f500":                     ":0\r\n",
		"HSET h a 1":                         ":1\r\n",
		"HPEXPIRE h 100 NX FIELDS 1 stays":   "*1\r\n:1\r\n",
		"HEXPIRETIME h FIELDS 2 f500 stays":  "*2\r\n:-2\r\n:-1\r\n",
		"HINCRBYFLOAT h f501 1.5":            "$3\r\n1.5\r\n",
		"HSETEX h FNX FIELDS 2 f500 1 f1 1":  ":1\r\n",
		"HSETEX h FNX FIELDS 2 f500 1 all 1": ":0\r\n",
	} {
		fill()
		if got := x.Line(request); !strings.HasPrefix(got, want) {
			t.Errorf("%s = %q, want prefix %q", request, got, want)
		}
	}
}

// Package node removes expired fields with background writes. Applying such writes repeatedly must
// eventually remove every expired field, and delete a hash along with its last field.
func TestHExpire_ExpiredFieldsAreRemovedWithoutClients(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	// Spread the fields over h0 and h1, so that each hash has more than one write can remove.
	for i := range 3 * command.MaxExpiredPerWrite {
		x.Line(fmt.Sprintf("HSETEX h%d PX %d FIELDS 1 f%d 1", i%2, 10+i, i))
	}
	x.Line("HSET other a 1")
	findExpired := func() (key []byte, n int) {
		x.Data.ExpiredFields(x.Now, 1000, func(hash []byte, fields int) {
			key = hash
			n = fields
		})
		return key, n
	}
	if key, n := findExpired(); n != 0 {
		t.Fatalf("ExpiredFields() reported %d fields of %s before their expiry time, want none", n, key)
	}
	// Let every field expire, and then do the node's job: find a hash with expired fields and apply
	// a removal.
	x.Now += 1e6
	for pass := 0; ; pass++ {
		key, n := findExpired()
		if n == 0 {
			break
		}
		if pass == 10 {
			t.Fatalf("%s still has %d expired fields after 10 removal passes, want none", key, n)
		}
		x.Entry = command.AppendRemoveExpired(command.Begin(x.Entry[:0]), key)
		x.Apply(nil)
	}
	if got := x.Line("EXISTS h0 h1 other"); got != ":1\r\n" {
		t.Fatalf("EXISTS h0 h1 other = %q, want 1, because only the hash without expiring fields should remain", got)
	}
}

func TestSort_DoesNotSeeAnExpiredField(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	x.Line("RPUSH l 1")
	x.Line("HSETEX h1 PX 10 FIELDS 1 f x")
	x.Now += 10
	if got := x.Line("SORT l BY h*->f GET h*->f"); got != "*1\r\n$-1\r\n" {
		t.Errorf("SORT with an expired field = %q, want an array with one null", got)
	}
}
