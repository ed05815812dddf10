package redis

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// This file implements the discovery port (sentinel-addr), which serves Sentinel clients without
// authentication. To keep that safe, its sessions never have a user, can run only the handlers
// listed in newDiscoveryHandlers, and subscribe to a separate hub that carries only Sentinel
// events.

// Limits on one connection's subscriptions. Redis Sentinel has about 40 kinds of events.
const (
	maxEventChannels    = 64
	maxEventChannelName = 128
)

var (
	errOnlyDiscovery = resp.Err("unknown command at sentinel-addr, which only helps clients find the " +
		"master: send it to the address returned by SENTINEL GET-MASTER-ADDR-BY-NAME")
	errEventChannels = resp.Errf("a client of sentinel-addr may have at most %d subscriptions, with names "+
		"of up to %d bytes",
		maxEventChannels, maxEventChannelName)
)

// discoveryLimits returns the parser limits for the discovery port. They are large enough for one
// command that lists the maximum number of subscriptions.
func discoveryLimits() resp.Limits {
	const size = 2 * maxEventChannels * maxEventChannelName
	return resp.Limits{MaxArgs: 1 + maxEventChannels, MaxBulk: size, MaxQuery: size, MaxInline: size}
}

// newDiscoveryHandlers returns the handlers for the discovery port, keyed by Spec.ID. regular holds
// the handlers for the other ports, some of which are reused.
func newDiscoveryHandlers(table *command.Table, regular []handler) map[uint16]handler {
	handlers := map[uint16]handler{
		table.Find("auth").ID:       handleDiscoveryAuth,
		table.Find("hello").ID:      handleDiscoveryHello,
		table.Find("info").ID:       handleDiscoveryInfo,
		table.Find("role").ID:       func(s *frontEnd, _ call) { s.out.List("sentinel", s.service.sentinelNames()) },
		table.Find("subscribe").ID:  subscribeToEvents(pubsub.Channel),
		table.Find("psubscribe").ID: subscribeToEvents(pubsub.Pattern),
		// rueidis sends this command on every connection. There are no keys to track here.
		table.Find("client|tracking").ID: func(s *frontEnd, _ call) { s.out.OK() },
	}
	for _, name := range []string{
		"ping", "quit", "unsubscribe", "punsubscribe",
		"client|id", "client|getname", "client|setname", "client|setinfo",
		"sentinel|get-master-addr-by-name", "sentinel|master", "sentinel|masters", "sentinel|replicas",
		"sentinel|slaves", "sentinel|sentinels", "sentinel|ckquorum", "sentinel|myid",
	} {
		id := table.Find(name).ID
		handlers[id] = regular[id]
	}
	return handlers
}

// checkDiscovery is the part of checkState that applies to the discovery port.
func (s *frontEnd) checkDiscovery(spec *command.Spec) error {
	switch {
	case s.service.discoveryHandlers[spec.ID] == nil:
		return errOnlyDiscovery
	case s.subscribed() && s.out.Proto == 2:
		return checkWhileSubscribed(spec)
	}
	return nil
}

// handleDiscoveryAuth replies like a Redis Sentinel that has no password. It never checks a real
// password, so that the port cannot be used to guess passwords.
func handleDiscoveryAuth(s *frontEnd, cmd call) {
	switch {
	// This is AUTH with a password but no user name.
	case len(cmd.args) == 2:
		s.out.Error(errNoPassword)
	case string(cmd.args[1]) != auth.DefaultName:
		s.out.Error(errWrongPassword)
	default:
		s.out.OK()
	}
}

// handleDiscoveryInfo replies to INFO as a Redis Sentinel does. The client is not authenticated, so
// the reply reveals nothing about the data or the process.
func handleDiscoveryInfo(s *frontEnd, cmd call) {
	server := func(_ infoView, b *infoText) {
		b.Add("redis_version", Version, "redis_mode", "sentinel", "run_id", s.service.MyRedisID(),
			"tcp_port", s.conn.LocalAddr.Port())
	}
	sentinel := func(_ infoView, b *infoText) { describeMasters(b, s.service.sentinelNames(), sentinelViewOf(s)) }
	sections := []infoSection{{Name: "Server", Write: server}, {Name: "Sentinel", Write: sentinel}}
	writeInfo(s.out, cmd.args, infoView{}, sections)
}

// describeMasters writes the Sentinel section of INFO.
func describeMasters(b *infoText, names []string, v sentinelView) {
	b.Add("sentinel_masters", len(names), "sentinel_tilt", 0)
	status := "ok"
	if len(v.names) == 0 || v.Master.Down {
		status = "sdown"
	}
	for i, name := range names {
		// The number of sentinels includes this server. A status of "sdown" is Sentinel's term for
		// a master that it considers down.
		b.Add(fmt.Sprint("master", i), fmt.Sprintf("name=%s,status=%s,address=%s,slaves=%d,sentinels=%d",
			name, status, request.RedisAddress(v.Master.Addr), len(replicasOf(v.SentinelView)), len(v.sentinels)+1))
	}
}

// handleDiscoveryHello executes HELLO as a Redis Sentinel without a password does. Like
// handleDiscoveryAuth, it accepts any password for the default user and does not log the client in.
func handleDiscoveryHello(s *frontEnd, cmd call) {
	h, err := parseHello(cmd.args, s.out.Proto)
	if err == nil && h.User != nil && string(h.User) != auth.DefaultName {
		err = errWrongPassword
	}
	if err != nil {
		s.out.Error(err)
		return
	}
	s.out.Proto = h.Proto
	if h.Name != nil {
		s.names.Name = string(h.Name)
	}
	s.publishInfo()
	s.out.Pairs("server", "redis", "version", Version, "proto", h.Proto, "id", s.conn.ID,
		"mode", "sentinel", "modules", func() { s.out.Array(0) })
}

// subscribeToEvents wraps subscribeHandler with stricter limits for unauthenticated clients.
func subscribeToEvents(kind pubsub.Kind) handler {
	subscribe := subscribeHandler(kind)
	isTooLong := func(name []byte) bool { return len(name) > maxEventChannelName }
	return func(s *frontEnd, cmd call) {
		names := cmd.args[1:]
		count := s.pubsub().Count(pubsub.Channel) + s.pubsub().Count(pubsub.Pattern) + len(names)
		if count > maxEventChannels || slices.ContainsFunc(names, isTooLong) {
			s.out.Error(errEventChannels)
			return
		}
		subscribe(s, cmd)
	}
}
