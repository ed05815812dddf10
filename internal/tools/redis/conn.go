package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Server holds the address and credentials needed to connect to a Redis-compatible server.
type Server struct {
	Address            string // host:port, or the path of a Unix socket
	Username, Password string
	TLS                *tls.Config   // nil if TLS is disabled
	Timeout            time.Duration // for connecting and for each call to Do; default 5s
	// Dialer, if not nil, is used instead of net.Dialer.DialContext. It is intended for tests.
	Dialer func(ctx context.Context, network, address string) (net.Conn, error)
}

const defaultTimeout = 5 * time.Second

// Conn is a connection to a server. It is not safe for concurrent use, except that one goroutine
// may send commands while another reads replies.
type Conn struct {
	net.Conn
	*resp.ReplyReader
	out     []byte // commands buffered until the next Flush
	timeout time.Duration
	// stop unregisters the callback that closes the connection when Dial's context is done.
	stop func() bool
}

// A DialError reports which server could not be reached.
type DialError struct {
	Address string
	Err     error
}

func (e *DialError) Error() string { return "connect: " + e.Err.Error() }
func (e *DialError) Unwrap() error { return e.Err }

// Dial connects to the server and authenticates. The connection is closed when ctx is done.
func (s *Server) Dial(ctx context.Context) (*Conn, error) {
	timeout := s.Timeout
	if timeout <= 0 {
		timeout = defaultTimeout
	}
	dial := s.Dialer
	if dial == nil {
		dial = (&net.Dialer{Timeout: timeout}).DialContext
	}
	network := "tcp"
	if strings.HasPrefix(s.Address, "/") {
		network = "unix"
	}
	nc, err := dial(ctx, network, s.Address)
	if err != nil {
		return nil, &DialError{Address: s.Address, Err: err}
	}
	if s.TLS != nil {
		config := s.TLS.Clone()
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(s.Address) // the address was just dialed
		}
		nc = tls.Client(nc, config)
	}
	c := &Conn{Conn: nc, ReplyReader: resp.NewReplyReader(nc), timeout: timeout}
	c.stop = context.AfterFunc(ctx, func() { _ = nc.Close() })
	if s.Password != "" {
		login := []string{"AUTH", s.Username, s.Password}
		if s.Username == "" {
			login = []string{"AUTH", s.Password}
		}
		if _, err := c.Do(login...); err != nil {
			_ = c.Close() // report the original error instead
			return nil, fmt.Errorf("log in to %s: %w", s.Address, err)
		}
	}
	return c, nil
}

// Do is like Conn.Do, but uses a new connection for the one command.
func (s *Server) Do(ctx context.Context, args ...string) (resp.Value, error) {
	c, err := s.Dial(ctx)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	return c.Do(args...)
}

// Close closes the connection.
func (c *Conn) Close() error {
	c.stop()
	return c.Conn.Close()
}

// Send appends a command to the output buffer.
func (c *Conn) Send(args ...string) {
	c.out = resp.AppendCommand(c.out, args)
}

// SendBytes is like Send but takes byte slices. It does not allocate, because vega-client bench
// calls it for every request.
func (c *Conn) SendBytes(name string, args ...[]byte) {
	w := resp.Writer{Buf: c.out}
	w.Array(1 + len(args))
	w.BulkString(name)
	for _, arg := range args {
		w.Bulk(arg)
	}
	c.out = w.Buf
}

// SendRaw appends complete, already encoded commands to the output buffer.
func (c *Conn) SendRaw(commands []byte) { c.out = append(c.out, commands...) }

// Buffered returns the number of bytes that Flush would send.
func (c *Conn) Buffered() int { return len(c.out) }

// Flush sends the output buffer.
func (c *Conn) Flush() error {
	if len(c.out) == 0 {
		return nil
	}
	_, err := c.Write(c.out)
	c.out = c.out[:0]
	// Do not retain an unusually large buffer.
	if cap(c.out) > 4<<20 {
		c.out = nil
	}
	return err
}

// Do sends a command and returns its reply. An error reply is returned as a resp.ServerError.
func (c *Conn) Do(args ...string) (resp.Value, error) {
	c.Send(args...)
	return c.AwaitReply()
}

// StartTimeout sets the connection's read and write deadline to Server.Timeout from now.
func (c *Conn) StartTimeout() error { return c.SetDeadline(time.Now().Add(c.timeout)) }

// AwaitReply flushes the output buffer and reads one reply.
func (c *Conn) AwaitReply() (v resp.Value, err error) {
	if err := c.StartTimeout(); err != nil {
		return v, err
	}
	if err = c.Flush(); err == nil {
		v, err = c.ReadValue()
	}
	if err != nil {
		return v, err
	}
	return v, cmp.Or(c.SetDeadline(time.Time{}), v.Err())
}

// AwaitReplies is like AwaitReply but reads n replies. If some of them are error replies, it still
// returns all n, along with the first such error. On any other error, it returns no replies.
func (c *Conn) AwaitReplies(n int) (all []resp.Value, replyErr error) {
	for range n {
		v, err := c.AwaitReply()
		if err != nil && v.Err() == nil {
			return nil, err
		}
		all = append(all, v)
		replyErr = cmp.Or(replyErr, err)
	}
	return all, replyErr
}

// Setting returns the value of a configuration parameter, using CONFIG GET.
func (c *Conn) Setting(name string) (string, error) {
	v, err := c.Do("CONFIG", "GET", name)
	if len(v.Elements) != 2 {
		return "", cmp.Or(err, fmt.Errorf("the server has no setting %s", name))
	}
	return string(v.Elements[1].Bulk), nil
}

// Modules returns the arguments of each loaded module, keyed by module name.
func (c *Conn) Modules() (map[string][]resp.Value, error) {
	list, err := c.Do("MODULE", "LIST")
	modules := map[string][]resp.Value{}
	for _, m := range list.Elements {
		if n := len(m.Elements); n > 1 { // name is the first field, args the last
			modules[string(m.Elements[1].Bulk)] = m.Elements[n-1].Elements
		}
	}
	return modules, err
}

// RandomKeys samples n random keys from the selected database. It returns the keys that are not
// already in seen, and adds them to seen.
func (c *Conn) RandomKeys(n int, seen map[string]bool) (keys []string, err error) {
	for range n {
		c.Send("RANDOMKEY")
	}
	replies, err := c.AwaitReplies(n)
	if err != nil {
		return nil, err
	}
	for _, key := range replies {
		if text := string(key.Bulk); !key.Null && !seen[text] {
			seen[text] = true
			keys = append(keys, text)
		}
	}
	return keys, nil
}

// Scan iterates over the keys of the selected database, calling fn once per page. It stops at the
// first error.
func (c *Conn) Scan(fn func(keys []string) error) error {
	for cursor := "0"; ; {
		page, err := c.Do("SCAN", cursor, "COUNT", "1000")
		if err != nil {
			return err
		}
		if len(page.Elements) != 2 {
			return fmt.Errorf("unexpected reply to SCAN: %s", page.Describe())
		}
		cursor = string(page.Elements[0].Bulk)
		var keys []string
		for _, key := range page.Elements[1].Elements {
			keys = append(keys, string(key.Bulk))
		}
		if err := fn(keys); err != nil || cursor == "0" {
			return err
		}
	}
}
