//go:build integration || long

package server_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover pub/sub on a single node. h.Connect opens a session without a socket, which the
// test runs itself in place of a network driver. A message for a subscriber therefore stays queued
// until the test next runs that session. Do sends a command and returns its reply, and WantNext
// checks the next replies or messages without sending anything.

// This test walks one subscriber through channel, pattern and shard subscriptions. The number in
// each confirmation is the client's subscription count, and shard channels are counted separately.
func TestSubscribe_RepliesAndMessagesMatchRedis(t *testing.T) {
	h := harness.New(t, harness.Options{})
	sub := h.Connect()
	pub := h.Connect()
	pub.Want(0, "PUBLISH news nobody")
	// Want takes the expected reply and then the command. UNSUBSCRIBE without any subscription is
	// confirmed with a nil channel.
	sub.Want([]any{"unsubscribe", nil, 0}, "UNSUBSCRIBE")
	sub.Send("SUBSCRIBE news sport")
	sub.WantNext([]any{"subscribe", "news", 1}, []any{"subscribe", "sport", 2})
	// Subscribing to the same channel again does not increase the count.
	sub.Want([]any{"subscribe", "news", 2}, "SUBSCRIBE news")
	sub.Want([]any{"psubscribe", "n*", 3}, "PSUBSCRIBE n*")
	sub.Want([]any{"ssubscribe", "news", 1}, "SSUBSCRIBE news")
	sub.Want("-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "+
		"are allowed in this context", "GET k")
	// For a RESP2 subscriber, the reply to PING has the form of a message.
	sub.Want([]any{"pong", ""}, "PING")
	sub.Want([]any{"pong", "hi"}, "PING hi")

	// Another client can inspect the subscriptions.
	pub.Want([]any{"news", "sport"}, "PUBSUB CHANNELS")
	pub.Want([]any{"sport"}, "PUBSUB CHANNELS s*")
	pub.Want([]any{"news"}, "PUBSUB SHARDCHANNELS")
	pub.Want([]any{"news", 1, "none", 0}, "PUBSUB NUMSUB news none")
	pub.Want(1, "PUBSUB NUMPAT")
	// The subscriber counts twice, because both its channel and its pattern match.
	pub.Want(2, "PUBLISH news hello")
	sub.WantNext([]any{"message", "news", "hello"}, []any{"pmessage", "n*", "news", "hello"})
	pub.Want(1, "SPUBLISH news shard")
	sub.WantNext([]any{"smessage", "news", "shard"})

	sub.Want([]any{"unsubscribe", "sport", 2}, "UNSUBSCRIBE sport")
	pub.Want(0, "PUBLISH sport nobody")
	sub.Want([]any{"punsubscribe", "n*", 1}, "PUNSUBSCRIBE")
	sub.Want([]any{"unsubscribe", "news", 0}, "UNSUBSCRIBE")
	// RESET removes the remaining shard subscription and allows ordinary commands again.
	sub.Want("+RESET", "RESET")
	sub.Want(nil, "GET k")
	pub.Want([]any{}, "PUBSUB SHARDCHANNELS")

	// RESP3 distinguishes pushes from replies, so a subscriber may run any command.
	sub.Want(resptest.Any, "HELLO 3")
	sub.Want(resptest.Push{"subscribe", "news", 1}, "SUBSCRIBE news")
	sub.Want(nil, "GET k")
	pub.Want(1, "PUBLISH news hello")
	sub.WantNext(resptest.Push{"message", "news", "hello"})
}

// A message that is already queued when the client unsubscribes must arrive before the
// confirmation. Otherwise the client would mistake it for the reply to its next command.
func TestUnsubscribe_FollowsTheMessagesThatWereCounted(t *testing.T) {
	h := harness.New(t, harness.Options{})
	sub := h.Connect()
	pub := h.Connect()
	sub.Do("SUBSCRIBE news")
	pub.Want(1, "PUBLISH news late")
	// The message is queued but has not been written to the output when UNSUBSCRIBE arrives. Settle
	// runs the session until no request is in flight, and Take returns its output.
	sub.SendAll("UNSUBSCRIBE", "PING")
	sub.Settle()
	resptest.Check(t, sub.Take(), []any{"message", "news", "late"}, []any{"unsubscribe", "news", 0}, "+PONG")
}

func TestSubscriber_ThatDoesNotReadIsDisconnected(t *testing.T) {
	h := harness.New(t, harness.Options{})
	sub := h.Connect()
	pub := h.Connect()
	sub.Do("SUBSCRIBE news")
	message := strings.Repeat("x", 1<<20)
	// The limit is in bytes. Publish 1 MiB messages until it is exceeded by one message.
	for range session.MaxUnreadMessages>>20 + 1 {
		pub.Do("PUBLISH news", message)
	}
	if !sub.Session.Disconnecting.Load() {
		t.Error("a subscriber that does not read was not disconnected after exceeding MaxUnreadMessages")
	}
	if n := sub.Session.Messages.Queued.Load() >> 20; n > session.MaxUnreadMessages>>20 {
		t.Errorf("%d MiB of messages are queued, want at most %d", n, session.MaxUnreadMessages>>20)
	}
}

// A message that is published after a write can reveal that write to other clients. Like a reply,
// it must therefore wait until the write is durable.
func TestPublish_NoMessageShowsAWriteBeforeItIsDurable(t *testing.T) {
	disk := harness.NewStallingDisk()
	h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
	for _, publish := range []string{"SET k 1\r\nPUBLISH news k\r\n",
		"MULTI\r\nSET k 2\r\nPUBLISH news k\r\nEXEC\r\n",
		"EVAL \"redis.call('SET','k','3') redis.call('PUBLISH','news','k')\" 0\r\n"} {
		sub := h.Connect()
		pub := h.Connect()
		sub.Do("SUBSCRIBE news")
		release := disk.Stall()
		// BeforeSync executes its input and returns only the output that may be sent without
		// waiting for an fsync.
		pub.BeforeSync(publish)
		// Pass the message to the subscriber's session, as the network driver would.
		sub.Session.Complete(<-sub.Delivered)
		if got := sub.BeforeSync(""); got != "" {
			t.Errorf("%q: the subscriber received %q before the fsync, want nothing", publish, got)
		}
		release()
		resptest.Check(t, sub.Exchange(""), []any{"message", "news", "k"})
		sub.Do("UNSUBSCRIBE")
	}
}

// Removing a user must disconnect its subscribers before they receive another message. The test
// server starts with a user "shop", and each user's password is its name.
func TestSubscribe_RemovedUserReceivesNoMessages(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	sub := h.Connect()
	pub := h.Connect()
	sub.DoAll("AUTH shop shop", "SUBSCRIBE shop:news")
	// Replace all users with a single administrator, which removes the user "shop".
	rewriteUsers(h, "somebody", authtest.Admin)
	pub.DoAll("AUTH somebody somebody", "PUBLISH shop:news secret")
	if !sub.Session.Disconnecting.Load() {
		t.Error("the removed user's connection is still open")
	}
	if got := sub.Pushed(); got != "" {
		t.Errorf("the subscriber received %q, want nothing", got)
	}
}

// The subscriber exceeds the limit through its own PUBLISH, so it is disconnected while its session
// is locked. This must not deadlock.
func TestPublish_ClientMayFloodItself(t *testing.T) {
	h := harness.New(t, harness.Options{})
	// Use a real socket, served by the driver that runs goroutines per connection. RESP3 lets the
	// subscriber publish.
	listen(h, "streams")
	c := dialRESP(h, "HELLO 3", "SUBSCRIBE news")
	go c.Send("PUBLISH news", strings.Repeat("x", session.MaxUnreadMessages+1))
	c.WantClosed()
	suite.Eventually(t, "the connection is closed", func() bool { return len(h.Server.Connections.Open()) == 0 })
}
