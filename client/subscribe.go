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

// Publication is a message that was published to a channel, or the report of a gap.
type Publication struct {
	Channel string
	Pattern string // that has matched the channel; empty with Subscribe
	Payload []byte
	// Gap is set, and the other fields are empty, when the subscription is in place again after its
	// connection was lost. The messages in between are not delivered.
	Gap bool
}

// Subscription receives the messages of channels, on a dedicated connection. Use its Messages in one
// goroutine; Close is safe for concurrent use.
type Subscription struct {
	c       *Client
	command []string
	ctx     context.Context // ends with Close, also that of the client
	cancel  context.CancelFunc
	rc      *redisConn  // nil: not connected
	detach  func() bool // rc from ctx
}

const (
	// subscriberPingAfter is how long a connection may be silent before a PING checks it, and how long
	// the answer may take. A machine that loses power does not close its connections.
	subscriberPingAfter = 3 * time.Second
	// messageTimeout limits the time between the first and the last byte of a message.
	messageTimeout = time.Minute
)

// Subscribe subscribes to channels:
//
//	s, err := c.Subscribe(ctx, "news")
//	if err != nil { return err }
//	defer s.Close()
//	for message, err := range s.Messages(ctx) {
//		if err != nil { return err }
//		fmt.Println(message.Channel, string(message.Payload))
//	}
//
// When Subscribe returns, the subscription is in place. No message is missed without a gap. The client
// does not queue messages: if the loop is too slow, the server ends the connection at its output-limit,
// which causes a gap. To miss nothing, use Watch or a Stream.
func (c *Client) Subscribe(ctx context.Context, channels ...string) (*Subscription, error) {
	return c.subscribe(ctx, append([]string{"SUBSCRIBE"}, channels...))
}

// SubscribePatterns is Subscribe for all channels that match one of the patterns, such as "news:*".
func (c *Client) SubscribePatterns(ctx context.Context, patterns ...string) (*Subscription, error) {
	return c.subscribe(ctx, append([]string{"PSUBSCRIBE"}, patterns...))
}

func (c *Client) subscribe(ctx context.Context, command []string) (*Subscription, error) {
	s := &Subscription{c: c, command: command}
	s.ctx, s.cancel = context.WithCancel(c.ctx)
	if err := s.connect(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close ends the subscription, and a loop over its Messages.
func (s *Subscription) Close() { s.cancel() }

func (s *Subscription) connect(ctx context.Context) error {
	ctx, cancel := s.c.withTimeout(ctx)
	defer cancel()
	rc, err := s.c.dialRedis(ctx)
	if err != nil {
		return s.named(err)
	}
	// The server subscribes to all channels before it confirms the first one.
	raw, err := rc.do(ctx, s.command...)
	if err != nil {
		rc.close()
		return s.named(s.c.interrupted(ctx, err))
	}
	if failed := replyError(raw); failed != nil {
		rc.close()
		return s.named(failed)
	}
	s.rc = rc
	s.detach = context.AfterFunc(s.ctx, rc.close)
	return nil
}

// named adds the command's name to an error.
func (s *Subscription) named(err error) error {
	if failed, ok := errors.AsType[*Error](err); ok {
		failed.Op = s.command[0]
	}
	return err
}

// Messages returns the messages as they arrive. If the connection is lost, it subscribes again at any
// node, and keeps trying while none answers. The loop ends without an error at Close. It ends with an
// error when ctx ends, or when the server refuses the subscription.
func (s *Subscription) Messages(ctx context.Context) iter.Seq2[Publication, error] {
	return func(yield func(Publication, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
		for {
			message, err := s.next(ctx)
			if s.ctx.Err() != nil || !yield(message, err) || err != nil {
				return
			}
		}
	}
}

// next returns the next message, or a gap.
func (s *Subscription) next(ctx context.Context) (Publication, error) {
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
			return Publication{Gap: true}, nil
		} else if !isTransient(err) {
			return Publication{}, err
		}
		pause.Sleep(ctx, retry.DialPauses)
	}
	return Publication{}, s.named(s.c.interrupted(ctx, nil))
}

// receive reads until there is a message. After an error, the connection cannot be used any more.
func (s *Subscription) receive(ctx context.Context) (Publication, error) {
	rc := s.rc
	defer context.AfterFunc(ctx, rc.abort)()
	for pinged := false; ; {
		_ = rc.nc.SetDeadline(time.Now().Add(subscriberPingAfter)) // a closed connection fails below
		err := rc.replies.Await()
		_ = rc.nc.SetDeadline(time.Now().Add(messageTimeout))
		if errors.Is(err, os.ErrDeadlineExceeded) && !pinged {
			pinged = true
			if err = rc.send("PING"); err == nil {
				continue
			}
		}
		if err != nil {
			return Publication{}, err
		}
		pinged = false
		push, err := rc.replies.ReadValue()
		if err != nil {
			return Publication{}, err
		}
		if message, ok := publicationOf(push.Elements); ok {
			return message, nil
		}
	}
}

// publicationOf converts a push. ok is false for confirmations and for the answer to PING.
func publicationOf(push []resp.Value) (message Publication, ok bool) {
	switch {
	case len(push) == 3 && string(push[0].Bulk) == "message":
		return Publication{Channel: string(push[1].Bulk), Payload: push[2].Bulk}, true
	case len(push) == 4 && string(push[0].Bulk) == "pmessage":
		return Publication{Pattern: string(push[1].Bulk), Channel: string(push[2].Bulk), Payload: push[3].Bulk}, true
	}
	return message, false
}
