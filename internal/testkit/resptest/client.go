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

// Client is one connection. Its methods Read and Write give access to the raw bytes. One goroutine may send
// while another one receives.
type Client struct {
	net.Conn
	T testing.TB
	// Timeout limits each write and each wait for a reply. It is a minute by default.
	Timeout time.Duration
	// Pushes has the [Words] of the messages that were set aside, and that the test has not taken yet.
	Pushes []string

	in      *bufio.Reader
	replies *resp.ReplyReader // shares the buffer of in
}

// Dial connects to a TCP address on the test's network, or to the path of a Unix socket. It executes the
// commands of setup, which must succeed. The connection is closed when the test ends.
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

// New returns a client on an open connection, such as one with TLS. The caller closes it.
func New(t testing.TB, conn net.Conn) *Client {
	in := bufio.NewReaderSize(conn, 64<<10) // so large that ReplyReader adds no buffer of its own
	return &Client{Conn: conn, T: t, Timeout: time.Minute, in: in, replies: resp.NewReplyReader(in)}
}

// Read returns the bytes that follow the last reply.
func (c *Client) Read(p []byte) (int, error) {
	c.SetReadDeadline(time.Now().Add(c.Timeout))
	return c.in.Read(p)
}

// Write sends raw bytes.
func (c *Client) Write(p []byte) (int, error) {
	c.SetWriteDeadline(time.Now().Add(c.Timeout))
	return c.Conn.Write(p)
}

// SendRaw sends encoded commands with one write. If the connection is broken, Receive reports that.
func (c *Client) SendRaw(encoded string) { _, _ = io.WriteString(c, encoded) }

// Send sends a command without waiting for its reply.
func (c *Client) Send(command ...any) { c.SendRaw(encode(command)) }

// SendAll sends inline commands with one write.
func (c *Client) SendAll(lines ...string) { c.SendRaw(Inline(lines...)) }

// Receive returns the next reply or message.
func (c *Client) Receive() string {
	reply, err := c.TryReceive()
	if err != nil {
		return lostPrefix + err.Error()
	}
	return reply
}

// TryReceive is Receive for tests that examine the error.
func (c *Client) TryReceive() (string, error) {
	c.SetReadDeadline(time.Now().Add(c.Timeout))
	reply, err := c.replies.ReadRaw()
	return string(reply), err
}

// ReceiveN returns the next n replies. After a lost reply, it does not wait for the others.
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

// DoAll sends inline commands with one write, and returns all their replies in one string.
func (c *Client) DoAll(lines ...string) string {
	input := Inline(lines...)
	c.SendRaw(input)
	return strings.Join(c.ReceiveN(strings.Count(input, "\r\n")), "")
}

// Pipeline sends commands as arrays with one write, and returns one reply for each.
func (c *Client) Pipeline(commands [][]string) []string {
	var input strings.Builder
	for _, words := range commands {
		input.WriteString(Command(words))
	}
	c.SendRaw(input.String())
	return c.ReceiveN(len(commands))
}
