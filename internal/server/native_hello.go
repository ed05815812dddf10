package server

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// greet processes the client's hello. The session waits while the password is checked.
func (s *nativeSession) greet(data []byte) int {
	if s.usesProxy() && s.srv.opts.Cluster.Connecting() {
		s.resumeAfter(retryDelay)
		return 0
	}
	payload, took, err := wire.ParseHello(data)
	var hello wire.ClientHello
	if err == nil && took > 0 {
		err = hello.Decode(payload)
	}
	if err != nil {
		s.refuseHello(err)
		s.fail(metrics.ClosedProtocolError, err)
		return len(data)
	}
	if took == 0 {
		return 0
	}
	if hello.Negotiate() == 0 {
		s.refuseHello(&wire.Error{Status: wire.UnsupportedVersion, Text: "this server speaks protocol version 1"})
		s.fail(metrics.ClosedProtocolError, errors.New("unknown protocol version"))
		return took
	}
	s.resp.names.Name = hello.ClientName
	s.publishInfo()
	if !s.login.required {
		s.welcome(&hello)
		return took
	}
	s.checkPassword(&hello)
	return took
}

// connectRetryMs is the suggested retry delay for a client that connects before the cluster is reachable.
const connectRetryMs = 500

func (s *nativeSession) refuseHello(err error) {
	status, text := request.StatusOf(err)
	reply := wire.ServerHello{Status: status, Message: text}
	var limited *auth.LimitedError
	switch {
	case errors.As(err, &limited):
		reply.RetryAfterMs = uint32(limited.RetryAfter.Milliseconds())
	case status == wire.Unavailable:
		reply.RetryAfterMs = connectRetryMs
	}
	s.sendHello(&reply)
}

// sendHello sends the server's hello. It depends on no data, and must come before the replies to requests that the client has sent with its
// own hello, of which some may depend on nothing too.
func (s *nativeSession) sendHello(reply *wire.ServerHello) {
	start, until := s.beginUnorderedReply()
	s.w.Buf = reply.Append(s.w.Buf)
	s.endUnorderedReply(start, until)
}

// checkPassword checks the password on its own goroutine, because that takes too long for an event loop.
func (s *nativeSession) checkPassword(hello *wire.ClientHello) {
	if hello.Auth != wire.AuthPassword {
		err := &wire.Error{Status: wire.Unauthenticated, Text: "this server requires a user name and a password"}
		s.refuseHello(err)
		s.fail(metrics.ClosedRefused, err)
		return
	}
	name, password := hello.Username, hello.Password
	hello.Password = ""
	if name == "" {
		name = auth.DefaultName
	}
	var user *auth.User
	var loginErr error
	s.parked, s.barrier = true, true
	pending := s.inBackground(func(context.Context, *resp.Writer) error {
		user, loginErr = s.srv.users.Login(s.srv.failures, s.remote.Addr(), name, password)
		return nil
	})
	pending.detached = true
	pending.then = func() {
		s.barrier = false // Resume processes the input after the hello
		if loginErr != nil {
			s.srv.stats.AuthFailures.Add(1)
			s.refuseHello(loginErr)
			s.fail(metrics.ClosedRefused, loginErr)
			return
		}
		s.logIn(user)
		s.welcome(hello)
	}
}

// serverFeatures are the optional features of this server.
const serverFeatures = wire.FeaturePush | wire.FeatureSessions | wire.FeatureSlots

// errOldClient is for clients that compute the partition of a key. They would send keys to the wrong nodes, and mix up the log indexes of partitions.
var errOldClient = &wire.Error{Status: wire.UnsupportedVersion, Text: "partitions of this cluster were split, which this client does not understand: " +
	"upgrade it, or connect to a proxy port"}

// understands reports whether the client finds the right partitions with a topology. With a single node, it does not matter.
func (s *nativeSession) understands(t *wire.Topology) bool {
	return s.readsSlots || len(t.Firsts) == 0 || len(t.Nodes) == 1
}

// welcome completes the handshake.
func (s *nativeSession) welcome(hello *wire.ClientHello) {
	if s.usesProxy() && s.srv.opts.Cluster.View() == nil {
		s.refuseHello(proxy.ErrNotConnected)
		s.fail(metrics.ClosedRefused, proxy.ErrNotConnected)
		return
	}
	nodeID, clusterID := s.srv.identity()
	topology, version := s.topology()
	if s.readsSlots = hello.Features&wire.FeatureSlots != 0; !s.understands(topology) {
		s.refuseHello(errOldClient)
		s.fail(metrics.ClosedRefused, errOldClient)
		return
	}
	s.greeted = true
	s.meta.greeted.Store(true)
	reply := wire.ServerHello{
		Status: wire.OK, Version: hello.Negotiate(), Features: hello.Features & serverFeatures, Limits: s.srv.limits, Epoch: topology.Epoch,
		NodeID: nodeID, ClusterID: clusterID, ServerVersion: s.srv.opts.Version, TimeMs: uint64(s.srv.nowMs()),
	}
	if s.usesProxy() {
		s.addClusterOffer(&reply)
	}
	if reply.Features&wire.FeaturePush != 0 {
		s.wantPushes(version)
	}
	s.sendHello(&reply)
}

// addClusterOffer adds the features and limits of the cluster to the hello of a proxy port.
func (s *nativeSession) addClusterOffer(reply *wire.ServerHello) {
	v := s.srv.opts.Cluster.View()
	reply.ClusterID = v.ClusterID
	reply.Features &= v.Features & wire.FeatureSessions
	reply.TimeMs += uint64(v.ClockAheadMs) // session ids use the cluster's clock
	l := &reply.Limits
	l.MaxValue = min(l.MaxValue, v.Limits.MaxValue)
	l.MaxKey = min(l.MaxKey, v.Limits.MaxKey)
	l.MaxFrame = min(l.MaxFrame, v.Limits.MaxFrame)
	l.MaxInFlight = min(l.MaxInFlight, proxy.MaxNativeForwards)
}
