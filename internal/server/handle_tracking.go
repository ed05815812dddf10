package server

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

func trackingHandlers() map[string]handler {
	return map[string]handler{
		"client|tracking": handleTracking, "client|caching": handleCaching, "client|trackinginfo": handleTrackingInfo,
		"client|getredir": func(s *respSession, _ *command.Spec, _ [][]byte) {
			switch t := s.tracker; {
			case t == nil:
				s.w.Int(-1)
			case t.redirect == nil:
				s.w.Int(0)
			default:
				s.w.Int(int64(t.redirect.id))
			}
		},
	}
}

// Redis's errors.
var (
	errPrefixMode   = &resp.Error{Code: "ERR", Text: "PREFIX option requires BCAST mode to be enabled"}
	errModeSwitch   = &resp.Error{Code: "ERR", Text: "You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."}
	errBothOpts     = &resp.Error{Code: "ERR", Text: "You can't specify both OPTIN mode and OPTOUT mode"}
	errOptsBcast    = &resp.Error{Code: "ERR", Text: "OPTIN and OPTOUT are not compatible with BCAST"}
	errOptSwitch    = &resp.Error{Code: "ERR", Text: "You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."}
	errNoRedirect   = &resp.Error{Code: "ERR", Text: "The client ID you want redirect to does not exist"}
	errTwoRedirects = &resp.Error{Code: "ERR", Text: "A client can only redirect to a single other client"}
	errCachingMode  = &resp.Error{Code: "ERR", Text: "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"}
	errCachingYes   = &resp.Error{Code: "ERR", Text: "CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."}
	errCachingNo    = &resp.Error{Code: "ERR", Text: "CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."}
	errManyPrefixes = resp.Errorf("ERR", "too many prefixes: a client may have %d, with %d KiB in all",
		maxPrefixes, maxPrefixBytes>>10)
	errTrackingProxy = &resp.Error{Code: "ERR", Text: "BCAST and REDIRECT need a connection to a node's data port"}
)

// Limits of one client's prefixes. Each change of a key is compared with all of them.
const (
	maxPrefixes    = 1000
	maxPrefixBytes = 256 << 10
)

// prefixBytes returns the memory of prefixes.
func prefixBytes(prefixes []string) (n int) {
	for _, p := range prefixes {
		n += len(p) + argOverhead
	}
	return n
}

// handleTracking executes CLIENT TRACKING.
func handleTracking(s *respSession, _ *command.Spec, args [][]byte) {
	switch {
	case resp.EqualFold(args[2], "off"):
		s.stopTracking()
		s.w.OK()
		return
	case !resp.EqualFold(args[2], "on"):
		s.w.Error(errSyntax)
		return
	}
	t, err := s.parseTracking(args[3:])
	if err != nil {
		s.w.Error(err)
		return
	}
	if old := s.tracker; old != nil {
		t.prefixes = append(old.prefixes[:len(old.prefixes):len(old.prefixes)], t.prefixes...)
	}
	if t.bcast && len(t.prefixes) == 0 {
		t.prefixes = []string{""}
	}
	switch size := prefixBytes(t.prefixes); {
	case len(t.prefixes) > maxPrefixes, size > maxPrefixBytes:
		s.w.Error(errManyPrefixes)
		return
	case !s.account.Take(size):
		s.w.Error(errNoRoomToListen)
		return
	}
	t.route.Store(&trackerRoute{reader: s.Session, target: t.target()})
	s.srv.node.Observation().Interest(1)
	s.srv.tracking.join(t)
	s.stopTracking()
	s.tracker = t
	s.publishInfo()
	s.w.OK()
}

func (s *respSession) stopTracking() {
	if s.tracker != nil {
		s.tracker.end()
		s.tracker = nil
		s.publishInfo()
	}
}

// parseTracking reads the options of CLIENT TRACKING ON.
func (s *respSession) parseTracking(options [][]byte) (*tracker, *resp.Error) {
	t, size := &tracker{s: s}, 0
	for ; len(options) > 0; options = options[1:] {
		switch word := strings.ToLower(string(options[0])); {
		case word == "bcast":
			t.bcast = true
		case word == "optin":
			t.optIn = true
		case word == "optout":
			t.optOut = true
		case word == "noloop":
			t.noLoop = true
		case word == "prefix" && len(options) > 1:
			options = options[1:]
			if size += len(options[0]); len(t.prefixes) == maxPrefixes || size > maxPrefixBytes {
				return nil, errManyPrefixes
			}
			t.prefixes = append(t.prefixes, string(options[0]))
		case word == "redirect" && len(options) > 1:
			options = options[1:]
			if err := t.setRedirect(options[0]); err != nil {
				return nil, err
			}
		default:
			return nil, errSyntax
		}
	}
	if err := t.check(s.tracker); err != nil {
		return nil, err
	}
	return t, t.checkPrefixes(s.tracker)
}

// checkPrefixes refuses prefixes that overlap.
func (t *tracker) checkPrefixes(old *tracker) *resp.Error {
	overlap := func(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
	for i, p := range t.prefixes {
		if old != nil {
			for _, known := range old.prefixes {
				if overlap(p, known) {
					return resp.Errorf("ERR", "Prefix '%s' overlaps with an existing prefix '%s'. Prefixes for a single client must not overlap.", p, known)
				}
			}
		}
		for _, other := range t.prefixes[i+1:] {
			if overlap(p, other) {
				return resp.Errorf("ERR", "Prefix '%s' overlaps with another provided prefix '%s'. Prefixes for a single client must not overlap.", p, other)
			}
		}
	}
	return nil
}

func (t *tracker) setRedirect(arg []byte) *resp.Error {
	id, ok := resp.ParseInt(arg)
	if !ok {
		return errNotInteger
	}
	if t.redirect != nil {
		return errTwoRedirects
	}
	for _, other := range t.s.srv.door.Open() {
		if other.id == uint64(id) && t.mayRedirectTo(other) {
			t.redirect = other
		}
	}
	if t.redirect == nil {
		return errNoRedirect
	}
	return nil
}

// mayRedirectTo reports whether the client may send its invalidations to a connection. They could
// flood another user's connection, and would destroy the frames of the native protocol.
func (t *tracker) mayRedirectTo(other *Session) bool {
	user, owner := t.s.login.user, other.sharedUser()
	return metrics.Protocol(other.meta.proto.Load()) == metrics.ProtocolRESP &&
		(user.MayAdmin() || owner != nil && owner.Name == user.Name)
}

// check returns an error for options that exclude each other, or those of the present tracking.
func (t *tracker) check(old *tracker) *resp.Error {
	switch {
	case len(t.prefixes) > 0 && !t.bcast:
		return errPrefixMode
	case old != nil && old.bcast != t.bcast:
		return errModeSwitch
	case t.bcast && (t.optIn || t.optOut):
		return errOptsBcast
	case t.optIn && t.optOut:
		return errBothOpts
	case old != nil && (t.optIn && old.optOut || t.optOut && old.optIn):
		return errOptSwitch
	case t.s.forwards != nil && (t.bcast || t.redirect != nil):
		return errTrackingProxy
	}
	return nil
}

// handleCaching executes CLIENT CACHING.
func handleCaching(s *respSession, _ *command.Spec, args [][]byte) {
	t, yes := s.tracker, resp.EqualFold(args[2], "yes")
	switch {
	case t == nil || !t.optIn && !t.optOut:
		s.w.Error(errCachingMode)
	case !yes && !resp.EqualFold(args[2], "no"):
		s.w.Error(errSyntax)
	case yes && !t.optIn:
		s.w.Error(errCachingYes)
	case !yes && !t.optOut:
		s.w.Error(errCachingNo)
	default:
		if t.choice = -1; yes {
			t.choice = 1
		}
		s.w.OK()
	}
}

// handleTrackingInfo executes CLIENT TRACKINGINFO.
func handleTrackingInfo(s *respSession, _ *command.Spec, _ [][]byte) {
	t, flags, redirect := s.tracker, []string{"off"}, int64(-1)
	if t == nil {
		t = &tracker{}
	} else {
		flags, redirect = []string{"on"}, 0
	}
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"bcast", t.bcast}, {"optin", t.optIn}, {"caching-yes", t.choice == 1}, {"optout", t.optOut}, {"caching-no", t.choice == -1}, {"noloop", t.noLoop},
		{"broken_redirect", t.redirect != nil && t.redirect.closed.Load()},
	} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	if t.redirect != nil {
		redirect = int64(t.redirect.id)
	}
	s.w.Map(3)
	s.w.BulkString("flags")
	s.w.Set(len(flags))
	for _, f := range flags {
		s.w.BulkString(f)
	}
	s.w.BulkString("redirect")
	s.w.Int(redirect)
	s.w.BulkString("prefixes")
	s.w.Array(len(t.prefixes))
	for _, p := range t.prefixes {
		s.w.BulkString(p)
	}
}
