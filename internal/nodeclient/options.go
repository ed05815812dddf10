package nodeclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Options configures a Client. Only Addresses is required.
type Options struct {
	// CurrentTLS, if set, replaces TLS. It is called for each new connection, so that the trusted CAs can
	// change.
	CurrentTLS func() *tls.Config

	// These fields have the same meaning and defaults as those of client.Options.
	Addresses                     []string
	Username, Password            string
	TLS                           *tls.Config
	Name, Zone                    string
	Connections                   int
	Timeout, DialTimeout          time.Duration
	MaxInFlight, MaxInFlightBytes int
	AddressMap                    func(advertised string) string
	NoSessions                    bool
	Dial                          func(ctx context.Context, network, address string) (net.Conn, error)

	// Handshake runs on each new connection, after the protocol's hello and before any other
	// request. Its argument sends a request and returns the body of the reply, or a *wire.Error if
	// the server rejects the request. If Handshake fails, the client closes the connection and
	// redials later. A router uses it to fetch a node's users, so that it never forwards requests
	// under outdated permissions.
	Handshake func(ask func(*wire.Request) ([]byte, error)) error

	// KeyPrefix is the database prefix to strip from the keys that errors report.
	KeyPrefix string
	// Observe is called before each call is sent, and its result is called with the final outcome.
	Observe func(ctx context.Context, cl *Call) (end func(error))
	// ExportError converts each Error before the client returns it as an error. Package client uses
	// it to return its own public type.
	ExportError func(Error) error
	// FirstAddress names the node that receives the first attempt of a call, regardless of the
	// routes. The simulator uses it to mimic outdated routes. An unknown address is ignored.
	FirstAddress func() string
}

// Limits and default values for Options.
const (
	maxConnections       = 16
	defaultTimeout       = 5 * time.Second
	defaultDialTimeout   = 5 * time.Second
	defaultMaxInFlight   = 4096
	maxMaxInFlight       = 1 << 16
	defaultInFlightBytes = 16 << 20
)

// withDefaults validates o and returns a copy in which unset fields have their default values.
func (o Options) withDefaults() (Options, error) {
	if len(o.Addresses) == 0 {
		return o, errors.New("vegadb: Options.Addresses is empty: specify at least one host:port")
	}
	for _, a := range o.Addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return o, fmt.Errorf("vegadb: address %q is not of the form host:port: %w", a, err)
		}
	}
	o.Addresses = slices.Clone(o.Addresses)
	o.Connections = cmp.Or(o.Connections, 1)
	if o.Connections < 0 || o.Connections > maxConnections {
		return o, fmt.Errorf("vegadb: Options.Connections is %d: it must be between 1 and %d",
			o.Connections, maxConnections)
	}
	o.Timeout = cmp.Or(o.Timeout, defaultTimeout) // a negative value means no limit
	o.DialTimeout = cmp.Or(max(o.DialTimeout, 0), defaultDialTimeout)
	o.MaxInFlight = min(cmp.Or(max(o.MaxInFlight, 0), defaultMaxInFlight), maxMaxInFlight)
	o.MaxInFlightBytes = cmp.Or(max(o.MaxInFlightBytes, 0), defaultInFlightBytes)
	if o.ExportError == nil {
		o.ExportError = func(e Error) error { return &e }
	}
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	return o, nil
}
