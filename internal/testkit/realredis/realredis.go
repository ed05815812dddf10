package realredis

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// replyWithin is the longest wait for the replies to one call of Do or Pipeline. Then the
// connection is of no more use.
const replyWithin = 10 * time.Second

// Start starts a server without persistence for one test and returns the path of its Unix socket.
func Start(t testing.TB) string {
	t.Helper()
	return StartProgram(t, cmp.Or(os.Getenv("REDIS_SERVER"), "redis-server"))
}

// StartProgram is Start for another program, such as a valkey-server. options are added to its command line.
func StartProgram(t testing.TB, program string, options ...string) string {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "redis.sock")
	cmd := exec.Command(program,
		append([]string{
			"--port", "0", "--unixsocket", socket, "--save", "", "--hz", "500",
			"--enable-debug-command", "yes", "--dir", filepath.Dir(socket),
		}, options...)...)
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v (install redis-server, or name it in REDIS_SERVER)", err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	suite.EventuallySucceeds(t, func() error {
		c, err := net.Dial("unix", socket)
		if err != nil {
			return err
		}
		return c.Close()
	})
	return socket
}

// Conn is a connection to any server that speaks RESP. Replies are returned as they came.
type Conn struct {
	net.Conn
	r *resp.ReplyReader
}

// Dial connects to a Unix socket (a path) or a TCP address, and sends the commands of setup, each
// in one string.
func Dial(t testing.TB, address string, setup ...string) *Conn {
	t.Helper()
	network := "tcp"
	if strings.HasPrefix(address, "/") {
		network = "unix"
	}
	c, err := bubble.Dialer(t)(t.Context(), network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	conn := &Conn{c, resp.NewReplyReader(c)}
	for _, command := range setup {
		conn.Do(strings.Fields(command)...)
	}
	return conn
}

// Do executes a command. If the connection breaks or no reply comes, the result begins with "lost: ".
func (c *Conn) Do(args ...string) string { return c.Pipeline([][]string{args})[0] }

// Pipeline sends all commands with one write and returns one reply for each.
func (c *Conn) Pipeline(commands [][]string) []string {
	var request []byte
	for _, args := range commands {
		request = resp.AppendCommand(request, args)
	}
	c.SetDeadline(time.Now().Add(replyWithin))
	_, err := c.Write(request)
	replies := make([]string, len(commands))
	for i := range replies {
		var reply []byte
		if err == nil {
			reply, err = c.r.ReadRaw()
		}
		replies[i] = string(reply)
		if err != nil {
			replies[i] = "lost: " + err.Error()
		}
	}
	return replies
}
