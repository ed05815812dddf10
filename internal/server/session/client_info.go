package session

import (
	"net/netip"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// ClientInfo is what changes rarely. It is never modified, only replaced, so other goroutines can read it.
type ClientInfo struct {
	Name, LibName, LibVersion string
	User                      string // "": not logged in
	RESP                      int    // 2 or 3
	Database                  int
	Subscriptions             [3]int // by pubsub.Kind
	Tracking, Broadcast       bool   // CLIENT TRACKING, and its option BCAST
	FollowsRedirects          bool   // the client has sent CLIENT CAPA redirect
	NoTouch                   bool   // the client has sent CLIENT NO-TOUCH ON
	Redirect                  int64  // of CLIENT TRACKING: the client's ID; 0: none, -1: no tracking
}

// ClientActivity is what changes with requests.
type ClientActivity struct {
	Command     Gauge // ID of the last command's spec, and 1; 0: none
	Calls       Gauge // commands executed
	In, Out     Gauge // bytes received and sent
	Unread      Gauge // bytes of an incomplete command or of commands that wait
	Unsent      Gauge // bytes
	Queued      Gauge // commands in an open transaction; -1: none is open
	Watched     Gauge // keys
	Transaction Gauge // bytes that the two take
}

// Gauge is a number that one goroutine writes and others read.
type Gauge struct{ atomic.Int64 }

// Set stores n if it differs from the current value. An atomic store costs much more than a load.
func (g *Gauge) Set(n int64) {
	if g.Load() != n {
		g.Store(n)
	}
}

// UnixPeer returns the remote address of all clients of the Unix socket.
func UnixPeer() netip.AddrPort { return netloop.UnixPeer() }

// FormatAddr is an address in CLIENT LIST. Connections inside the process, such as that of the
// proxy, have none.
func FormatAddr(a netip.AddrPort) string {
	if !a.IsValid() {
		return "internal:0"
	}
	return a.String()
}

// fromRouter reports whether a router forwards requests on this connection. Only an enabled administrator can claim
// that, and only until its passwords change. So a name hides no user who was turned off, and no thief of an old
// password. It is safe for concurrent use.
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

// PublishInfo replaces what CLIENT LIST says about the connection. It fills in User and RESP.
func (s *Session) PublishInfo(info ClientInfo) {
	info.RESP = s.Out.Proto
	info.User = ""
	if s.Login.User != nil {
		info.User = s.Login.User.Name
	}
	s.Status.Info.Store(&info)
}
