package workload

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// respServer is a minimal in-memory server that speaks RESP2, the Redis protocol. It implements
// only the commands that the load generator's RESP target sends, so that the tests in this file can
// run the target over real TCP connections.
type respServer struct {
	listener net.Listener
	wg       sync.WaitGroup

	mu       sync.Mutex
	values   map[string][]byte
	conns    map[net.Conn]bool
	accepted int
	password string
}

// startRESPServer starts a server on a free local port and stops it when the test ends.
func startRESPServer(t *testing.T) *respServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &respServer{listener: l, values: map[string][]byte{}, conns: map[net.Conn]bool{}}
	s.wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.mu.Lock()
			s.conns[conn] = true
			s.accepted++
			s.mu.Unlock()
			s.wg.Go(func() { s.serve(conn) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		s.closeConns()
		s.wg.Wait()
	})
	return s
}

// closeConns closes all client connections but keeps listening.
func (s *respServer) closeConns() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.conns {
		_ = conn.Close()
	}
}

func (s *respServer) serve(conn net.Conn) {
	defer conn.Close()
	var parser resp.Parser
	parser.Limits = resp.DefaultLimits()
	var in []byte
	var w resp.Writer
	w.Proto = 2
	readBuf := make([]byte, 64<<10)
	for {
		n, err := conn.Read(readBuf)
		if err != nil {
			return
		}
		in = append(in, readBuf[:n]...)
		for {
			args, used, err := parser.Next(in, nil)
			if err != nil {
				return
			}
			if used == 0 {
				break
			}
			s.execute(&w, args)
			in = in[used:]
		}
		if _, err := conn.Write(w.Buf); err != nil {
			return
		}
		w.Buf = w.Buf[:0]
	}
}

func (s *respServer) execute(w *resp.Writer, args [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bulk := func(key []byte) {
		if value, ok := s.values[string(key)]; ok {
			w.Bulk(value)
		} else {
			w.Null()
		}
	}
	switch strings.ToUpper(string(args[0])) {
	case "AUTH":
		// The command is AUTH [username] password. Only the password is checked.
		if string(args[len(args)-1]) != s.password {
			w.Errorf("WRONGPASS", "invalid username-password pair or user is disabled.")
			return
		}
		w.OK()
	case "GET":
		bulk(args[1])
	case "MGET":
		w.Array(len(args) - 1)
		for _, key := range args[1:] {
			bulk(key)
		}
	case "SET":
		s.values[string(args[1])] = bytes.Clone(args[2])
		w.OK()
	case "MSET":
		for i := 1; i < len(args); i += 2 {
			s.values[string(args[i])] = bytes.Clone(args[i+1])
		}
		w.OK()
	case "SCAN":
		// The command is SCAN cursor COUNT n MATCH pattern. The reply has an arbitrary cursor and any n keys.
		count, _ := strconv.Atoi(string(args[3]))
		if len(args) != 6 || string(args[5]) != "user*" {
			w.Error(resp.Err("the scan is not limited to the prefix"))
			break
		}
		w.Array(2)
		w.BulkString("7")
		w.Array(min(count, len(s.values)))
		for key := range s.values {
			if count--; count < 0 {
				break
			}
			w.BulkString(key)
		}
	default:
		w.Errorf("ERR", "unknown command")
	}
}

// orDefault returns n, or fallback if n is zero.
func orDefault(n, fallback int) int {
	if n != 0 {
		return n
	}
	return fallback
}

func TestRESP_ReconnectsAfterAnError(t *testing.T) {
	// Test both a dedicated connection (0) and a shared one (1).
	for _, connections := range []int{0, 1} {
		server := startRESPServer(t)
		target := NewRESP(redis.Server{Address: server.listener.Addr().String()}, connections, 2)
		conn, err := target.Conn(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		ops := []Op{{Kind: Update, Key: []byte("k"), Value: []byte("v")}}
		conn.Do(context.Background(), ops, false)
		if ops[0].Err != nil {
			t.Fatalf("initial write failed: %v", ops[0].Err)
		}
		// The server drops the connection, so the next request must fail.
		server.closeConns()
		ops = []Op{{Kind: Read, Key: []byte("k")}}
		conn.Do(context.Background(), ops, false)
		if ops[0].Err == nil {
			t.Fatal("read on a closed connection succeeded, want an error")
		}
		// The request after that must reconnect automatically.
		ops[0] = Op{Kind: Read, Key: []byte("k")}
		conn.Do(context.Background(), ops, false)
		if ops[0].Err != nil || string(ops[0].Got) != "v" {
			t.Fatalf("read after reconnecting returned error %v and value %q, want the value v",
				ops[0].Err, ops[0].Got)
		}
		_ = conn.Close()
		_ = target.Close()
	}
}

func TestRESP_Authenticates(t *testing.T) {
	server := startRESPServer(t)
	server.password = "right"
	// The map gives the expected error class for each password, or "" for success.
	for password, want := range map[string]string{"right": "", "wrong": "WRONGPASS"} {
		target := NewRESP(redis.Server{Address: server.listener.Addr().String(), Username: "u", Password: password}, 0, 1)
		conn, err := target.Conn(context.Background())
		if want == "" {
			if err != nil {
				t.Fatal(err)
			}
			_ = conn.Close()
			continue
		}
		var serverErr resp.ServerError
		if !errors.As(err, &serverErr) || serverErr.Class() != want {
			t.Fatalf("Conn() with a wrong password = %v, want a %s error", err, want)
		}
	}
}

func TestRESP_LargePipelineDoesNotDeadlock(t *testing.T) {
	// The requests and the replies each total many MiB. A client that wrote the whole pipeline
	// before reading would deadlock with the server once the socket buffers filled up.
	server := startRESPServer(t)
	target := NewRESP(redis.Server{Address: server.listener.Addr().String(), Timeout: 20 * time.Second}, 0, 1)
	conn, err := target.Conn(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	value := bytes.Repeat([]byte("x"), 4<<20)
	ops := make([]Op, 16)
	for i := range ops {
		ops[i] = Op{Kind: Update, Key: []byte("k"), Value: value}
		if i%2 == 1 {
			ops[i] = Op{Kind: Read, Key: []byte("k")}
		}
	}
	conn.Do(context.Background(), ops, false)
	for i := range ops {
		if ops[i].Err != nil || (i%2 == 1 && len(ops[i].Got) != len(value)) {
			t.Fatalf("op %d returned error %v and %d bytes, want no error and, for a read, the whole value",
				i, ops[i].Err, len(ops[i].Got))
		}
	}
}

// FuzzReplyReader checks that the reader never panics, and does not allocate a buffer based only on
// a declared length. The last seed declares a 512 MiB string but contains two bytes.
func FuzzReplyReader(f *testing.F) {
	for _, seed := range []string{"+OK\r\n", "-ERR x\r\n", ":42\r\n", "$3\r\nabc\r\n", "$-1\r\n", "*2\r\n+a\r\n:1\r\n", "$536870912\r\nab"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		r := resp.NewReplyReader(bytes.NewReader(in))
		for {
			var out resp.Reply
			if err := r.Read(&out); err != nil {
				return
			}
			if cap(out.Bulk) > len(in)+2<<20 {
				t.Fatalf("Read() allocated %d bytes for %d bytes of input, want at most 2 MiB more than the input",
					cap(out.Bulk), len(in))
			}
		}
	})
}
