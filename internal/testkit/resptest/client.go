package resptest

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// A Client is a single connection to a server. Its Read and Write methods provide access to the raw
// byte stream. One goroutine may send while another receives.
type Client struct {
	net.Conn
	T testing.TB
	// Timeout limits each write and each wait for a reply. It defaults to one minute.
	Timeout time.Duration
	// Pushes holds the [Words] of messages that have been received but not yet consumed by the
	// test.
	Pushes []string

	in      *bufio.Reader
	replies *resp.ReplyReader // shares the buffer of in
}

// Dial connects to a TCP address on the test's network, or to a Unix socket if address starts with
// a slash. It then runs the setup commands, which must succeed. The connection is closed when the
// test ends.
func Dial(t testing.TB, address string, setup ...string) *Client {
	t.Helper()
	network := "tcp"
	if strings.HasPrefix(address, "/") {
		network = "unix"
	}
	conn, err := bubble.Dialer(t)(t.Context(), network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	c := New(t, conn)
	for _, line := range setup {
		c.Want(Any, line)
	}
	return c
}

// New returns a client that uses an existing connection, such as a TLS connection. The caller is
// responsible for closing conn.
func New(t testing.TB, conn net.Conn) *Client {
	// The buffer is large enough that ReplyReader uses it directly instead of adding its own.
	in := bufio.NewReaderSize(conn, 64<<10)
	return &Client{Conn: conn, T: t, Timeout: time.Minute, in: in, replies: resp.NewReplyReader(in)}
}

// Read reads the raw bytes that follow the last reply received.
func (c *Client) Read(p []byte) (int, error) {
	c.SetReadDeadline(time.Now().Add(c.Timeout))
	return c.in.Read(p)
}

// Write sends raw bytes.
func (c *Client) Write(p []byte) (int, error) {
	c.SetWriteDeadline(time.Now().Add(c.Timeout))
	return c.Conn.Write(p)
}

// SendRaw sends already encoded commands in a single write. It ignores write errors, because the
// next Receive reports a broken connection.
func (c *Client) SendRaw(encoded string) { _, _ = io.WriteString(c, encoded) }

// Send sends a command without waiting for its reply.
func (c *Client) Send(command ...any) { c.SendRaw(encode(command)) }

// SendAll sends each line as an inline command, all in a single write.
func (c *Client) SendAll(lines ...string) { c.SendRaw(Inline(lines...)) }

// Receive returns the next reply or message.
func (c *Client) Receive() string {
	reply, err := c.TryReceive()
	if err != nil {
		return lostPrefix + err.Error()
	}
	return reply
}

// TryReceive is like Receive, but returns a connection failure as an error that the test can
// inspect.
func (c *Client) TryReceive() (string, error) {
	c.SetReadDeadline(time.Now().Add(c.Timeout))
	reply, err := c.replies.ReadRaw()
	return string(reply), err
}

// ReceiveN returns the next n replies. Once a reply is [Lost], it stops reading and fills the
// remaining elements with that reply.
func (c *Client) ReceiveN(n int) []string {
	replies := make([]string, n)
	last := ""
	for i := range replies {
		if !Lost(last) {
			last = c.Receive()
		}
		replies[i] = last
	}
	return replies
}

// Do executes a command and returns its reply.
func (c *Client) Do(command ...any) string {
	c.Send(command...)
	return c.Receive()
}

// DoAll sends inline commands in a single write and returns their replies concatenated.
func (c *Client) DoAll(lines ...string) string {
	input := Inline(lines...)
	c.SendRaw(input)
	// Each inline command ends in CRLF and produces one reply.
	return strings.Join(c.ReceiveN(strings.Count(input, "\r\n")), "")
}

// Pipeline sends the commands as arrays in a single write and returns one reply per command.
func (c *Client) Pipeline(commands [][]string) []string {
	var input strings.Builder
	for _, words := range commands {
		input.WriteString(Command(words))
	}
	c.SendRaw(input.String())
	return c.ReceiveN(len(commands))
}
