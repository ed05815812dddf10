//go:build integration || long

package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// words makes a protocol text readable: one space for each end of a line, without lengths of strings.
func words(out string) string {
	var all []string
	for line := range strings.SplitSeq(strings.TrimSuffix(out, "\r\n"), "\r\n") {
		if !strings.HasPrefix(line, "$") || line == "$-1" {
			all = append(all, line)
		}
	}
	return strings.Join(all, " ")
}

// hear returns what the client gets next without asking.
func (c *testConn) hear(t *testing.T) string {
	t.Helper()
	for until := time.Now().Add(10 * time.Second); time.Now().Before(until); {
		c.settle()
		select {
		case w := <-c.delivered:
			c.ses.Complete(w)
		case <-time.After(time.Millisecond):
		}
		if out := c.take(); out != "" {
			return words(out)
		}
	}
	t.Fatal("no message")
	return ""
}

func TestSubscribe_RepliesAndMessagesAreThoseOfRedis(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	sub := h.connect()
	pub := h.connect()
	ask := func(c *testConn, command, want string) {
		t.Helper()
		if got := words(c.send(command + "\r\n")); got != want {
			t.Errorf("%s:\n got %s\nwant %s", command, got, want)
		}
	}
	ask(pub, "PUBLISH news nobody", ":0")
	ask(sub, "UNSUBSCRIBE", "*3 unsubscribe $-1 :0")
	ask(sub, "SUBSCRIBE news sport", "*3 subscribe news :1 *3 subscribe sport :2")
	ask(sub, "SUBSCRIBE news", "*3 subscribe news :2")
	ask(sub, "PSUBSCRIBE n*", "*3 psubscribe n* :3")
	ask(sub, "SSUBSCRIBE news", "*3 ssubscribe news :1")
	ask(sub, "GET k", "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	ask(sub, "PING", "*2 pong ")
	ask(sub, "PING hi", "*2 pong hi")
	ask(pub, "PUBSUB CHANNELS", "*2 news sport")
	ask(pub, "PUBSUB CHANNELS s*", "*1 sport")
	ask(pub, "PUBSUB SHARDCHANNELS", "*1 news")
	ask(pub, "PUBSUB NUMSUB news none", "*4 news :1 none :0")
	ask(pub, "PUBSUB NUMPAT", ":1")
	ask(pub, "PUBLISH news hello", ":2")
	if got := sub.hear(t); got != "*3 message news hello *4 pmessage n* news hello" {
		t.Error(got)
	}
	ask(pub, "SPUBLISH news shard", ":1")
	if got := sub.hear(t); got != "*3 smessage news shard" {
		t.Error(got)
	}
	ask(sub, "UNSUBSCRIBE sport", "*3 unsubscribe sport :2")
	ask(pub, "PUBLISH sport nobody", ":0")
	ask(sub, "PUNSUBSCRIBE", "*3 punsubscribe n* :1")
	ask(sub, "UNSUBSCRIBE", "*3 unsubscribe news :0")
	ask(sub, "RESET", "+RESET")
	ask(sub, "GET k", "$-1")
	ask(pub, "PUBSUB SHARDCHANNELS", "*0")

	sub.send("HELLO 3\r\n") // pushes can be told from replies, so every command is allowed
	ask(sub, "SUBSCRIBE news", ">3 subscribe news :1")
	ask(sub, "GET k", "_")
	pub.send("PUBLISH news hello\r\n")
	if got := sub.hear(t); got != ">3 message news hello" {
		t.Error(got)
	}
}

// A message that was on its way when the client unsubscribed must not arrive behind the confirmation, where it would be taken for the reply to
// the next command.
func TestUnsubscribe_FollowsTheMessagesThatWereCounted(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	sub := h.connect()
	pub := h.connect()
	sub.send("SUBSCRIBE news\r\n")
	if got := pub.send("PUBLISH news late\r\n"); got != ":1\r\n" {
		t.Fatal(got)
	}
	// The message waits for the session's goroutine, which executes UNSUBSCRIBE first.
	sub.ses.Input([]byte("UNSUBSCRIBE\r\nPING\r\n"))
	sub.settle()
	if got := words(sub.take()); got != "*3 message news late *3 unsubscribe news :0 +PONG" {
		t.Error(got)
	}
}

func TestSubscriber_ThatDoesNotReadIsCutOff(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	sub := h.connect()
	pub := h.connect()
	sub.send("SUBSCRIBE news\r\n")
	message := strings.Repeat("x", 1<<20)
	for range session.MaxUnreadMessages>>20 + 1 {
		pub.send("*3\r\n$7\r\nPUBLISH\r\n$4\r\nnews\r\n$1048576\r\n" + message + "\r\n")
	}
	if !sub.ses.Disconnecting.Load() {
		t.Error("the messages of a client that does not read take more and more memory")
	}
	if n := sub.ses.Messages.Queued.Load() >> 20; n > session.MaxUnreadMessages>>20 {
		t.Errorf("%d MiB wait", n)
	}
}

// A message that was sent behind a write tells others of it, so it waits for the log like a reply.
func TestPublish_NoMessageShowsAWriteBeforeItIsDurable(t *testing.T) {
	disk := newStallingDisk()
	h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
	for _, publish := range []string{"SET k 1\r\nPUBLISH news k\r\n", "MULTI\r\nSET k 2\r\nPUBLISH news k\r\nEXEC\r\n", "EVAL \"redis.call('SET','k','3') redis.call('PUBLISH','news','k')\" 0\r\n"} {
		sub := h.connect()
		pub := h.connect()
		sub.send("SUBSCRIBE news\r\n")
		release := disk.stall()
		pub.early(publish)
		sub.ses.Complete(<-sub.delivered)
		if got := sub.early(""); got != "" {
			t.Errorf("%q: the subscriber hears of it before the fsync: %q", publish, got)
		}
		release()
		if got := words(sub.send("")); got != "*3 message news k" {
			t.Errorf("%q: after the fsync: %s", publish, got)
		}
		sub.send("UNSUBSCRIBE\r\n")
	}
}

func TestSubscribe_UserWhoWasRemovedHearsNothing(t *testing.T) {
	h := guarded(t, harnessOptions{})
	sub := h.connect()
	pub := h.connect()
	sub.send("AUTH shop shop\r\nSUBSCRIBE shop:news\r\n")
	h.rewriteUsers("somebody", authtest.Admin)
	pub.send("AUTH somebody somebody\r\nPUBLISH shop:news secret\r\n")
	if !sub.ses.Disconnecting.Load() {
		t.Error("the connection stays open")
	}
	if got := sub.pushed(); got != "" {
		t.Errorf("the subscriber received %q, want nothing", got)
	}
}

// The subscriber is cut off by its own command, while its session is locked.
func TestPublish_ClientMayFloodItself(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.listen("streams")
	conn := h.dial()
	write(t, conn, "HELLO 3\r\nSUBSCRIBE news\r\n")
	n := session.MaxUnreadMessages + 1
	go fmt.Fprintf(conn, "*3\r\n$7\r\nPUBLISH\r\n$4\r\nnews\r\n$%d\r\n%s\r\n", n, strings.Repeat("x", n))
	conn.SetReadDeadline(time.Now().Add(timeout))
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection hangs")
	}
	h.await("the connection has ended", func() bool { return len(h.srv.Shared.Sessions.Open()) == 0 })
}
