//go:build integration || long

package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestMigrate_MovesKeysOfAllTypes(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		from := newHarness(t, harnessOptions{})
		to := newHarness(t, harnessOptions{})
		from.listen(driver)
		to.listen(driver)
		at := strings.Replace(to.srv.Addr().String(), ":", " ", 1)
		ask(t, from.dial(), "SELECT 2\r\nSET s v PX 100000\r\nRPUSH l 1 2\r\nHSET h f v\r\nZADD z 1.5 m\r\nXADD x 1-1 f v\r\nMIGRATE "+at+" \"\" 3 5000 KEYS s l h z x none\r\nDBSIZE\r\nMIGRATE "+at+" s 3 5000\r\n",
			"+OK", "+OK", ":2", ":1", ":1", "$3", "1-1", "+OK", ":0", "+NOKEY")
		ask(t, to.dial(), "SELECT 3\r\nDBSIZE\r\nGET s\r\nTTL s\r\nLRANGE l 0 -1\r\nZSCORE z m\r\nXLEN x\r\n", "+OK", ":5", "$1", "v", ":100", "*2", "$1", "1", "$1", "2", "$3", "1.5", ":1")
		ask(t, from.dial(), "SELECT 2\r\nSET s new\r\nMIGRATE "+at+" s 3 5000\r\nMIGRATE "+at+" s 3 5000 COPY REPLACE\r\nGET s\r\nMULTI\r\nMIGRATE "+at+" s 3 5000\r\n",
			"+OK", "+OK", "-ERR Target instance replied with error: BUSYKEY Target key name already exists.", "+OK", "$3", "new", "+OK", "-ERR Command not allowed inside a transaction")
		ask(t, to.dial(), "SELECT 3\r\nGET s\r\n", "+OK", "$3", "new")
	})
}

// A write that the source has confirmed is at the target when the key is no longer at the source.
func TestMigrate_LosesNoWriteOfOtherClients(t *testing.T) {
	t.Parallel()
	from := newHarness(t, harnessOptions{})
	to := newHarness(t, harnessOptions{})
	to.listen("streams")
	at := strings.Replace(to.srv.Addr().String(), ":", " ", 1)
	mover := from.connect()
	reader := to.connect()
	for round := range suite.Size(5, 30) {
		key := fmt.Sprint("k", round)
		mover.send("SET " + key + " 0\r\n")
		var last atomic.Int64
		var writer sync.WaitGroup
		writes := from.connect()
		beginning := make(chan struct{})
		writer.Go(func() {
			for n := int64(1); ; n++ {
				if writes.send(fmt.Sprintf("SET %s %d XX\r\n", key, n)) != "+OK\r\n" {
					return
				}
				if last.Store(n); n == 3 {
					close(beginning)
				}
			}
		})
		<-beginning
		for reply := ""; reply != "+OK\r\n"; {
			if reply = mover.send("MIGRATE " + at + " " + key + " 0 5000 REPLACE\r\n"); reply != "+OK\r\n" && !strings.HasPrefix(reply, "-TRYAGAIN") {
				t.Fatal(reply)
			}
		}
		writer.Wait()
		want := fmt.Sprint(last.Load())
		if got := reader.send("GET " + key + "\r\n"); got != fmt.Sprintf("$%d\r\n%s\r\n", len(want), want) {
			t.Fatalf("round %d: the target has %q, and the last write was %s", round, got, want)
		}
	}
}

func TestMigrate_KeepsKeysWithoutConfirmation(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, "+OK\r\n+OK\r\n") // to SELECT and the first key
			go func() {
				_, _ = io.Copy(io.Discard, conn)
				conn.Close()
			}()
		}
	}()
	at := strings.Replace(ln.Addr().String(), ":", " ", 1)
	c := newHarness(t, harnessOptions{}).connect()
	got := c.send("MSET a 1 b 2\r\nMIGRATE " + at + " \"\" 0 200 KEYS a b\r\nMGET a b\r\n")
	if want := "+OK\r\n-IOERR error or timeout reading to target instance\r\n*2\r\n$-1\r\n$1\r\n2\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
