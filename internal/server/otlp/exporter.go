package otlp

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// queueLength is the maximum number of queued spans. Additional spans are dropped.
	queueLength = 4096
	// maxSpansPerPost is the maximum number of spans in one HTTP request.
	maxSpansPerPost = 512
	// sendEvery is the interval at which accumulated spans are sent, even if there are too few to
	// fill a request.
	sendEvery = time.Second
	// sendTimeout is the timeout for one HTTP request.
	sendTimeout = 5 * time.Second
	// warnEvery is the minimum interval between warnings about the collector.
	warnEvery = time.Minute
)

// Options configures an Exporter.
type Options struct {
	Endpoint string // collector URL, such as http://127.0.0.1:4318; /v1/traces is appended
	Service  string // service.name
	Version  string // service.version
	Instance string // service.instance.id
	Logger   *slog.Logger
}

// Exporter sends spans to one collector. It is safe for concurrent use.
type Exporter struct {
	opts     Options
	endpoint *url.URL
	client   http.Client
	queue    chan Span
	dropped  atomic.Uint64
	stop     context.CancelFunc // also cancels the request in progress
	closing  chan struct{}
	once     sync.Once
	done     chan struct{}
}

// New validates the endpoint and starts an exporter. It does not connect to the collector until
// there is a span to send.
func New(o Options) (*Exporter, error) {
	u, err := url.Parse(o.Endpoint)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return nil, fmt.Errorf("invalid OpenTelemetry collector address %q: use a URL such as http://127.0.0.1:4318",
			o.Endpoint)
	}
	ctx, cancel := context.WithCancel(context.Background())
	e := &Exporter{
		opts: o, endpoint: u.JoinPath("v1/traces"), client: http.Client{Timeout: sendTimeout},
		queue: make(chan Span, queueLength), stop: cancel, closing: make(chan struct{}), done: make(chan struct{}),
	}
	go e.run(ctx)
	return e, nil
}

// Add queues a span for export, or drops it if the queue is full.
func (e *Exporter) Add(s Span) {
	select {
	case e.queue <- s:
	default:
		e.dropped.Add(1)
	}
}

// Close sends the queued spans and stops the exporter. If ctx is canceled first, the remaining
// spans are discarded.
func (e *Exporter) Close(ctx context.Context) {
	e.once.Do(func() { close(e.closing) })
	select {
	case <-e.done:
	case <-ctx.Done():
	}
	e.stop()
	<-e.done
}

// run is the exporter's goroutine. It collects queued spans and sends them when a request is full,
// every sendEvery, and on Close. A failed request is not retried. Its spans are counted as dropped,
// and the count is reported and reset by the next warning.
func (e *Exporter) run(ctx context.Context) {
	defer close(e.done)
	ticker := time.NewTicker(sendEvery)
	defer ticker.Stop()
	var spans []Span
	var lastWarning time.Time
	send := func() {
		if len(spans) == 0 {
			return
		}
		if err := e.send(ctx, spans); err != nil {
			e.dropped.Add(uint64(len(spans)))
			if time.Since(lastWarning) > warnEvery {
				lastWarning = time.Now()
				e.opts.Logger.Warn("cannot send traces to the OpenTelemetry collector",
					"endpoint", e.endpoint.Redacted(), "error", err, "spans_lost", e.dropped.Swap(0))
			}
		}
		spans = spans[:0]
	}
	add := func(s Span) {
		spans = append(spans, s)
		if len(spans) == maxSpansPerPost {
			send()
		}
	}
	for {
		select {
		case s := <-e.queue:
			add(s)
		case <-ticker.C:
			send()
		case <-e.closing:
			for len(e.queue) > 0 && ctx.Err() == nil {
				add(<-e.queue)
			}
			send()
			return
		}
	}
}

// send posts spans to the collector in one HTTP request. Any status other than 2xx is an error.
func (e *Exporter) send(ctx context.Context, spans []Span) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost,
		e.endpoint.String(), bytes.NewReader(encode(&e.opts, spans)))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	reply, err := e.client.Do(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(reply.Body, 512)) // the body is used only for the error message
	if reply.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s", reply.Status, bytes.TrimSpace(text))
	}
	return nil
}
