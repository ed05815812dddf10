package resptest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// This file contains the assertions on replies. An expected reply is written as a Go value: 3 for
// an integer, "text" for a bulk string, "+OK" for a simple string, "-ERR..." for an error with that
// prefix, nil for a null, and []any for an array. For example:
//
//	c.Want("+OK", "SET k v")
//	c.Want([]any{"v", nil}, "MGET k absent")
//
// Some methods instead compare the "words" of a reply, which are its strings and numbers joined by
// spaces. The words of the MGET reply above are "v nil".

// Check fails the test immediately unless the concatenated replies match want (see [Match]).
func Check(t testing.TB, replies string, want ...any) {
	t.Helper()
	if !Match(replies, want...) {
		t.Fatalf("got replies %.400q, want %.400s", replies, fmt.Sprintf("%v", want))
	}
}

// Want executes a command and checks its reply.
func (c *Client) Want(want any, command ...any) {
	c.T.Helper()
	c.check(command, c.Do(command...), want)
}

func (c *Client) check(command []any, reply string, want any) {
	c.T.Helper()
	if !Match(reply, want) {
		c.T.Fatalf("%.200s returned %.400q, want %.400s", fmt.Sprintf("%v", command), reply, fmt.Sprint(want))
	}
}

// WantNext reads one reply or message for each element of want and checks that it matches.
func (c *Client) WantNext(want ...any) {
	c.T.Helper()
	for _, w := range want {
		Check(c.T, c.Receive(), w)
	}
}

// Next reads the next reply and returns it as rendered by [Format]. It fails the test if the
// connection breaks or times out.
func (c *Client) Next() string {
	c.T.Helper()
	reply, err := c.TryReceive()
	if err != nil {
		c.T.Fatalf("reading a reply: %v", err)
	}
	return Format(reply)
}

// Int executes a command and returns its reply as an integer. It fails the test if the reply is not
// a number.
func (c *Client) Int(command ...any) int {
	c.T.Helper()
	reply := c.Do(command...)
	n, err := strconv.Atoi(Format(reply))
	if err != nil {
		c.T.Fatalf("%.200s returned %.400q, want a number", fmt.Sprintf("%v", command), reply)
	}
	return n
}

// WantClosed discards replies until the server closes the connection. It fails the test if a read
// times out first.
func (c *Client) WantClosed() {
	c.T.Helper()
	if n, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		c.T.Fatalf("the connection is still open after %v and %d bytes", c.Timeout, n)
	}
}

// A Pipeline collects commands and their expected replies for [Client.Pipelined].
type Pipeline struct {
	commands [][]any
	wants    []any
}

// Want adds a command and its expected reply to the pipeline.
func (p *Pipeline) Want(want any, command ...any) {
	p.commands = append(p.commands, command)
	p.wants = append(p.wants, want)
}

// Pipelined calls add to build a pipeline, sends its commands in a single write, and then checks
// their replies.
func (c *Client) Pipelined(add func(p *Pipeline)) {
	c.T.Helper()
	var p Pipeline
	add(&p)
	var input strings.Builder
	for _, command := range p.commands {
		input.WriteString(encode(command))
	}
	c.SendRaw(input.String())
	for i, command := range p.commands {
		c.check(command, c.Receive(), p.wants[i])
	}
}

// Words executes a command and returns the [Words] of its reply. Push messages that arrive before
// the reply are appended to Pushes.
func (c *Client) Words(command ...any) string {
	reply := c.Do(command...)
	// In RESP3, a push message starts with '>'.
	for reply[0] == '>' {
		c.Pushes = append(c.Pushes, Words(reply))
		reply = c.Receive()
	}
	return Words(reply)
}

// WantWords checks the result of [Client.Words]. Use it on connections that may receive push
// messages at any time.
func (c *Client) WantWords(want string, command ...any) {
	c.T.Helper()
	if got := c.Words(command...); got != want {
		c.T.Fatalf("%.200s returned %.400q, want %.400q", fmt.Sprintf("%v", command), got, want)
	}
}

// Until waits for a message or reply whose [Words] equal want, and returns the words of the
// messages that preceded it. It consumes Pushes before reading from the connection.
func (c *Client) Until(want string) (before []string) {
	c.T.Helper()
	for !slices.Contains(c.Pushes, want) {
		message, err := c.TryReceive()
		if err != nil {
			c.T.Fatalf("waiting for %q after %q: %v", want, c.Pushes, err)
		}
		c.Pushes = append(c.Pushes, Words(message))
	}
	i := slices.Index(c.Pushes, want)
	before = slices.Clip(c.Pushes[:i])
	c.Pushes = c.Pushes[i+1:]
	return before
}

// WantMessages checks the [Words] of the next messages or replies. It consumes Pushes before
// reading from the connection.
func (c *Client) WantMessages(want ...string) {
	c.T.Helper()
	for _, message := range want {
		if before := c.Until(message); len(before) > 0 {
			c.T.Fatalf("got unexpected messages %q before %q", before, message)
		}
	}
}
