package client

import (
	"context"
	"errors"
	"iter"
	"os"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A Message is either a message that was published to a channel, or a notification that
// messages may have been missed.
type Message struct {
	Channel string
	Pattern string // pattern that matched Channel; empty unless SubscribePatterns was used
	Payload []byte
	// Gap reports that the subscription has been restored after its connection was lost. Any
	// messages published in the meantime are not delivered. When Gap is true, the other fields are
	// empty.
	Gap bool
}

// A Subscription receives published messages over a dedicated connection. Create one with
// [Client.Subscribe] or [Client.SubscribePatterns].
//
// Only one goroutine at a time may iterate over [Subscription.Messages], but [Subscription.Close]
// may be called from any goroutine.
type Subscription struct {
	c       *Client
	command []string
	ctx     context.Context // canceled when the subscription or the client is closed
	cancel  context.CancelCauseFunc
	rc      *redisConn  // nil while disconnected
	detach  func() bool // unregisters the callback that closes rc when ctx is done
}

const (
	// subscriberPingAfter is how long a connection may be silent before the client checks it with a
	// PING, and also how long the client waits for the reply. The check is needed because a machine
	// that loses power does not close its connections.
	subscriberPingAfter = 3 * time.Second
	// messageTimeout is the time limit for reading a message once its first byte has arrived.
	messageTimeout = time.Minute
)

// Subscribe subscribes to the given channels. The subscription is active by the time Subscribe
// returns, and the caller should close it when finished.
//
//	s, err := c.Subscribe(ctx, "news")
//	if err != nil {
//		return err
//	}
//	defer s.Close()
//	for message, err := range s.Messages(ctx) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(message.Channel, string(message.Payload))
//	}
//
// Messages can be lost, but never silently: every loss is reported by a [Message] with Gap set.
// The client does not queue messages, so if the loop falls too far behind, the server closes the
// connection when it reaches its output-limit setting, which causes a gap. If you cannot afford to
// miss anything, use [Client.Watch] or a [Stream] instead.
func (c *Client) Subscribe(ctx context.Context, channels ...string) (*Subscription, error) {
	return c.subscribe(ctx, append([]string{"SUBSCRIBE"}, channels...))
}

// SubscribePatterns is like [Client.Subscribe], but subscribes to every channel that matches one of
// the given glob-style patterns, such as "news:*".
func (c *Client) SubscribePatterns(ctx context.Context, patterns ...string) (*Subscription, error) {
	return c.subscribe(ctx, append([]string{"PSUBSCRIBE"}, patterns...))
}

func (c *Client) subscribe(ctx context.Context, command []string) (*Subscription, error) {
	s := &Subscription{c: c, command: command}
	s.ctx, s.cancel = context.WithCancelCause(c.nodes.Context())
	if err := s.connect(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close cancels the subscription and closes its connection. Any loop over [Subscription.Messages]
// ends without an error.
func (s *Subscription) Close() { s.cancel(errUnsubscribed) }

var errUnsubscribed = errors.New("the subscription is closed")

// connect opens a connection and sends the subscribe command on it.
func (s *Subscription) connect(ctx context.Context) error {
	ctx, cancel := s.c.nodes.WithTimeout(ctx)
	defer cancel()
	rc, err := s.c.dialRedis(ctx)
	if err != nil {
		return s.withOp(err)
	}
	// The server subscribes to all channels before it confirms the first, so one reply is enough.
	raw, err := rc.do(ctx, s.command...)
	if err != nil {
		rc.close()
		return s.withOp(s.c.interrupted(ctx, err))
	}
	if replyErr := replyError(raw); replyErr != nil {
		rc.close()
		return s.withOp(replyErr)
	}
	s.rc = rc
	s.detach = context.AfterFunc(s.ctx, rc.close)
	return nil
}

// withOp sets the Op field of err to the name of the subscribe command, and returns err.
func (s *Subscription) withOp(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Op = s.command[0]
	}
	return err
}

// Messages returns an iterator that yields messages as they arrive. If the connection is lost, the
// iterator resubscribes on any available node, retrying for as long as none responds, and then
// yields a [Message] with Gap set.
//
// The iterator stops without an error when the subscription is closed. It yields an error and stops
// if ctx is done, the server rejects the subscription, the client is closed, or the cluster has been
// replaced (see [ErrClusterReplaced]).
func (s *Subscription) Messages(ctx context.Context) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
		for {
			message, err := s.next(ctx)
			if cause := context.Cause(s.ctx); cause == errUnsubscribed {
				return
			} else if cause != nil {
				err = s.withOp(publicError(*s.c.nodes.ClosedError()))
			}
			if !yield(message, err) || err != nil {
				return
			}
		}
	}
}

// next returns the next message. If the connection has been lost, it reconnects and returns a gap.
func (s *Subscription) next(ctx context.Context) (Message, error) {
	if s.rc != nil {
		message, err := s.receive(ctx)
		if err == nil {
			return message, nil
		}
		s.detach()
		s.rc.close()
		s.rc = nil
	}
	var pause backoff.Pause
	for ctx.Err() == nil {
		if err := s.connect(ctx); err == nil {
			return Message{Gap: true}, nil
		} else if !isTransient(err) {
			return Message{}, err
		}
		pause.Sleep(ctx, retry.DialPauses)
	}
	return Message{}, s.withOp(s.c.interrupted(ctx, nil))
}

// receive reads from the connection until a message arrives. After an error, the connection must
// not be used again.
func (s *Subscription) receive(ctx context.Context) (Message, error) {
	rc := s.rc
	defer context.AfterFunc(ctx, rc.abort)()
	for pinged := false; ; {
		_ = rc.nc.SetDeadline(time.Now().Add(subscriberPingAfter)) // if rc is closed, Await fails below
		err := rc.replies.Await()
		_ = rc.nc.SetDeadline(time.Now().Add(messageTimeout))
		if errors.Is(err, os.ErrDeadlineExceeded) && !pinged {
			pinged = true
			if err = rc.send("PING"); err == nil {
				continue
			}
		}
		if err != nil {
			return Message{}, err
		}
		pinged = false
		push, err := rc.replies.ReadValue()
		if err != nil {
			return Message{}, err
		}
		if message, ok := messageOf(push.Elements); ok {
			return message, nil
		}
	}
}

// messageOf converts the elements of a RESP push to a Message. It returns false for
// subscription confirmations and for the reply to PING.
func messageOf(push []resp.Value) (message Message, ok bool) {
	switch {
	case len(push) == 3 && string(push[0].Bulk) == "message":
		return Message{Channel: string(push[1].Bulk), Payload: push[2].Bulk}, true
	case len(push) == 4 && string(push[0].Bulk) == "pmessage":
		return Message{Pattern: string(push[1].Bulk), Channel: string(push[2].Bulk), Payload: push[3].Bulk}, true
	}
	return message, false
}
