package session

import (
	"net/netip"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// ClientInfo holds the properties of a connection that rarely change. It is immutable and is
// replaced as a whole, so other goroutines can read it without locking.
type ClientInfo struct {
	Name, LibName, LibVersion string
	User                      string // empty if not logged in
	RESP                      int    // 2 or 3
	Database                  int
	Subscriptions             [3]int // indexed by pubsub.Kind
	Tracking, Broadcast       bool   // CLIENT TRACKING and its BCAST option
	FollowsRedirects          bool   // set by CLIENT CAPA redirect
	NoTouch                   bool   // set by CLIENT NO-TOUCH ON
	// Redirect is the ID of the client that receives this client's tracking invalidations. It is 0
	// if they are not redirected, and -1 if tracking is off.
	Redirect int64
}

// ClientActivity holds the per-connection statistics that change with each request.
type ClientActivity struct {
	Command     Gauge // 1 + the spec ID of the last command, or 0 if none
	Calls       Gauge // commands executed
	In, Out     Gauge // bytes received and sent
	Unread      Gauge // bytes of incomplete or waiting commands
	Unsent      Gauge // bytes of output not yet sent
	Queued      Gauge // commands in the open transaction, or -1 outside of one
	Watched     Gauge // number of watched keys
	Transaction Gauge // bytes used by the queued commands and watched keys
}

// Gauge is a number that one goroutine writes and others read.
type Gauge struct{ atomic.Int64 }

// Set stores n, but only if it differs from the current value, because an atomic store is much more
// expensive than a load.
func (g *Gauge) Set(n int64) {
	if g.Load() != n {
		g.Store(n)
	}
}

// UnixPeer returns the placeholder remote address that all Unix socket clients share.
func UnixPeer() netip.AddrPort { return netloop.UnixPeer() }

// FormatAddr formats an address for CLIENT LIST. In-process connections, such as the proxy's, have
// no address and are shown as "internal:0".
func FormatAddr(a netip.AddrPort) string {
	if !a.IsValid() {
		return "internal:0"
	}
	return a.String()
}

// fromRouter reports whether this connection carries requests forwarded by a router. A connection
// identifies itself as a router by its client name, but the claim is honored only for an enabled
// administrator whose passwords have not changed since the handshake. This prevents a disabled
// user, or someone who stole an old password, from hiding behind the name. fromRouter is safe for
// concurrent use.
func (s *Session) fromRouter() bool {
	native := metrics.Protocol(s.Status.Protocol.Load()) == metrics.ProtocolNative
	if !native || s.Status.Info.Load().Name != wire.RouterName {
		return false
	}
	user := s.Login.LoadUser()
	atLogin := s.Status.HelloUser.Load()
	isAdmin := user.MayAdmin() && user.CanLogIn()
	return isAdmin && (atLogin == nil || user.HasSameLogin(atLogin))
}

// PublishInfo replaces the connection's ClientInfo, which CLIENT LIST displays. It fills in the
// User and RESP fields itself.
func (s *Session) PublishInfo(info ClientInfo) {
	info.RESP = s.Out.Proto
	info.User = ""
	if s.Login.User != nil {
		info.User = s.Login.User.Name
	}
	s.Status.Info.Store(&info)
}
