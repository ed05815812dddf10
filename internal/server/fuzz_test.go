//go:build integration || long

package server_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// These constants limit the total memory that one fuzz input may allocate. The limit catches a
// server that allocates according to a declared length before the bytes have actually arrived.
const (
	fuzzAllocBase      = 48 << 20
	fuzzAllocPerInput  = 4 << 10 // per byte of input
	fuzzAllocPerOutput = 24      // per byte of output, which is copied as the buffer grows
)

// FuzzSession feeds a session input in either RESP or the native protocol, split at random points.
// The session must not panic, must stay within its memory limit, and must produce only output that
// a client can parse. The low three bits of the seed enable authentication, preloaded data and a
// simulated cluster.
func FuzzSession(f *testing.F) {
	for _, seed := range sessionInputs() {
		f.Add([]byte(seed), uint64(len(seed)))
	}
	users, _ := testUsers(f)
	f.Fuzz(func(t *testing.T, data []byte, seed uint64) {
		if len(data) > 16<<10 {
			return
		}
		o := harness.Options{}
		if seed&1 != 0 {
			o.Server = func(so *server.Options) { so.UserManager = users }
		}
		if seed&4 != 0 {
			o.Peer = harness.NewPeer()
		}
		h := harness.New(t, o)
		if o.Peer != nil {
			o.Peer.Quiet = true
			o.Peer.SetLeader("10.0.0.2:7000", 2)
			o.Peer.AutoComplete(t, rand.New(rand.NewPCG(seed, 1)))
		}
		if seed&2 != 0 { // store enough data to enable prefetching
			for i := range harness.PrefetchBytes>>20 + 1 {
				h.Preload(fmt.Sprint("preloaded-", i), 1<<20)
			}
		}
		c := h.Connect()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		input := bytes.Clone(data)
		rng := rand.New(rand.NewPCG(seed, 0))
		var out []byte
		for len(input) > 0 && !c.Session.Closing() {
			n := 1 + rng.IntN(len(input))
			c.Session.Input(input[:n])
			clear(input[:n]) // the session must not retain its input
			input = input[n:]
			c.Settle()
			out = append(out, c.Take()...)
		}
		runtime.ReadMemStats(&after)
		if got, limit := after.TotalAlloc-before.TotalAlloc,
			fuzzAllocBase+fuzzAllocPerInput*uint64(len(data))+fuzzAllocPerOutput*uint64(len(out)); got > limit {
			t.Errorf("%d bytes of input and %d of output allocated %d bytes, want at most %d", len(data),
				len(out), got, limit)
		}
		if err := wellFormed(c.Session.Protocol, out); err != nil {
			t.Errorf("malformed output: %v in %.300q", err, out)
		}
	})
}

// sessionInputs returns the seed corpus, which contains typical client input in both protocols.
func sessionInputs() []string {
	hello := string((&wire.ClientHello{MinVersion: 1, MaxVersion: 1, ClientName: "fuzz"}).Append(nil))
	login := string((&wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "root",
		Password: "root"}).Append(nil))
	return []string{
		"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\nhello\r\n*2\r\n$3\r\nGET\r\n$1\r\na\r\n",
		"SET a 1\r\nINCR a\r\nMGET a b\r\nMSET a 1 b 2\r\nDEL a b\r\n",
		"HELLO 3\r\nMGET a b\r\nCONFIG GET *\r\nHELLO 2 AUTH root root SETNAME x\r\n",
		"AUTH root root\r\nKEYS *\r\nSCAN 0 MATCH a* COUNT 5 TYPE string\r\nDBSIZE\r\nFLUSHALL\r\nRESET\r\nQUIT\r\n",
		"COMMAND DOCS get\r\nCOMMAND INFO set\r\nCOMMAND COUNT\r\nCLIENT LIST\r\nCLIENT INFO\r\nCLIENT SETNAME x\r\nINFO all\r\nTIME\r\n",
		"CLUSTER SLOTS\r\nCLUSTER SHARDS\r\nCLUSTER NODES\r\nCLUSTER GETKEYSINSLOT 1 5\r\nSELECT 1\r\nECHO x\r\nSHUTDOWN NOSAVE\r\nSAVE\r\nBGSAVE\r\n",
		"SET a b EX 10 GET\r\nGETEX a PERSIST\r\nEXPIRE a 5 NX\r\nTTL a\r\nAPPEND a xyz\r\nSTRLEN a\r\nGETDEL a\r\nOBJECT ENCODING a\r\n", "GET / HTTP/1.1\r\n\r\n", "*1\r\n$99999999999\r\n", "*-1\r\n\r\n\r\n*0\r\nPING\r\n",
		// The native seeds follow. Frame takes a request ID, an operation, its flags and a body.
		// Operation 250 does not exist.
		hello + string(harness.Frame(1, wire.OpPut, 0, wire.AppendPut(nil, 0, "k", "v", 0, 0))) +
			string(harness.Frame(2, wire.OpGet, wire.GetMeta, []byte("k"))),
		hello + string(harness.Frame(3, wire.OpWriteBatch, 0,
			harness.WriteBatchBody(harness.WriteItem{Op: wire.OpIncrement,
				Body: wire.AppendIncrement(nil, 0, "n", 1, 0)}))) + string(batchOfGets(3)),
		hello + string(harness.Frame(4, wire.OpScan, 0, wire.AppendScan(nil, 0, 10, "k"))) +
			string(harness.Frame(5, wire.OpStats, 0, nil)) + string(harness.Frame(6, wire.OpTopology, 0, nil)),
		hello + string(harness.Frame(7, wire.OpFlush, 0, nil)) +
			string(harness.Frame(8, wire.OpSnapshot, 1, nil)) + string(harness.Frame(9, 250, 0, nil)),
		hello + string(commandFrame(11, 0, 2, "SET", "k", "v")) +
			string(commandFrame(12, wire.CommandReads, 3, "MGET", "k", "{k}2")) +
			string(harness.Frame(13, wire.OpAdmin, 0, []byte(`{"op":"status"}`))),
		hello + string((&wire.Request{Op: wire.OpPut, ID: 14, Flags: 0x7f, Sequence: 1, Epoch: 0, DeadlineMs: 50,
			Body: wire.AppendPut(nil, 0, "k", "v", 0, 0)}).Append(nil)),
		hello + string((&wire.Request{Op: wire.OpGet, ID: 15, Flags: 0x6a, Consistency: wire.SessionReads,
			Body: []byte("k")}).Append(nil)) + string(batchOfGets(5)),
		"READONLY\r\nGET a\r\nVEGA CONSISTENCY bounded 5\r\nGET a\r\nVEGA CONSISTENCY session\r\nMGET {a}1 {a}2\r\nVEGA INFO\r\nVEGA HELP\r\nREADWRITE\r\nASKING\r\nCLUSTER REPLICAS x\r\nCLUSTER LINKS\r\nCLUSTER MYSHARDID\r\n",
		login + string(harness.Frame(10, wire.OpPing, 0, []byte("x"))), "\xd6VDB\xff\xff\xff\xff",
	}
}

func commandFrame(id uint32, flags, version uint8, args ...string) []byte {
	r := harness.Command(flags, version, args...)
	r.ID = id
	return r.Append(nil)
}

// wellFormed checks a session's complete output, and returns an error if a client could not parse
// it.
func wellFormed(p metrics.Protocol, out []byte) error {
	if p == metrics.ProtocolNative {
		_, n, err := wire.ParseHello(out)
		if err != nil || (n == 0 && len(out) > 0) {
			return fmt.Errorf("server hello: %w", errors.Join(err, errShort))
		}
		for out = out[n:]; len(out) > 0; out = out[n:] {
			var frame []byte
			if frame, n, err = wire.ParseFrame(out, 1<<30); err != nil || n == 0 {
				return fmt.Errorf("frame: %w", errors.Join(err, errShort))
			}
			var reply wire.Response
			if err := reply.Decode(frame); err != nil {
				return err
			}
		}
		return nil
	}
	for len(out) > 0 {
		n, err := replyLength(out, 0)
		if err != nil {
			return err
		}
		out = out[n:]
	}
	return nil
}

var errShort = errors.New("output is truncated")

// replyLength returns the length of the RESP reply at the start of out.
func replyLength(out []byte, depth int) (int, error) {
	line, _, found := bytes.Cut(out, []byte("\r\n"))
	switch {
	case !found:
		return 0, errShort
	case depth > 8:
		return 0, errors.New("reply is nested too deeply")
	case len(line) == 0:
		return 0, errors.New("empty line")
	case bytes.ContainsAny(line, "\r\n"):
		return 0, errors.New("stray CR or LF")
	}
	n := len(line) + 2
	kind := line[0]
	rest := string(line[1:])
	switch kind {
	// These types occupy a single line: simple string and error, integer, null, boolean, and double
	// and big number.
	case '+', '-':
		return n, nil
	case ':':
		_, ok := resp.ParseInt([]byte(rest))
		return n, errorUnless(ok, "not an integer: "+rest)
	case '_':
		return n, errorUnless(rest == "", "null followed by text")
	case '#':
		return n, errorUnless(rest == "t" || rest == "f", "invalid boolean")
	case ',', '(':
		return n, errorUnless(rest != "", "empty number")
	}
	// The remaining types start with a length: bulk and verbatim strings ($ and =), maps (%), and
	// arrays, sets and pushes (*, ~ and >). A length of -1 is RESP2's null.
	count, err := strconv.Atoi(rest)
	switch {
	case err != nil || count < -1 || (count == -1 && !strings.ContainsRune("$*", rune(kind))):
		return 0, fmt.Errorf("invalid length %.20q for type %q", rest, kind)
	case count == -1:
		return n, nil
	case kind == '$' || kind == '=':
		if len(out) < n+count+2 || string(out[n+count:n+count+2]) != "\r\n" {
			return 0, errShort
		}
		return n + count + 2, nil
	case kind == '%':
		count *= 2
	case kind != '*' && kind != '~' && kind != '>':
		return 0, fmt.Errorf("unknown reply type %q", kind)
	}
	for range count {
		k, err := replyLength(out[n:], depth+1)
		if err != nil {
			return 0, err
		}
		n += k
	}
	return n, nil
}

func errorUnless(ok bool, text string) error {
	if ok {
		return nil
	}
	return errors.New(text)
}
