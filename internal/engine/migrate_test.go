package engine_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// The target server acknowledges the first of two keys and then stops responding. MIGRATE must
// delete only the key that was acknowledged.
func TestMigrate_KeepsUnacknowledgedKeys(t *testing.T) {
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
			_, _ = io.WriteString(conn, "+OK\r\n+OK\r\n") // replies to SELECT and the first RESTORE
			go func() {
				_, _ = io.Copy(io.Discard, conn)
				conn.Close()
			}()
		}
	}()
	hostAndPort := strings.Replace(ln.Addr().String(), ":", " ", 1)
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("+OK", "MSET a 1 b 2")
	// The arguments are an empty key (because KEYS follows), database 0 and a timeout of 200 ms.
	c.Want("-IOERR error or timeout reading to target instance", "MIGRATE "+hostAndPort+` "" 0 200 KEYS a b`)
	c.Want([]any{nil, "2"}, "MGET a b")
}
