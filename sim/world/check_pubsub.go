//go:build simulated

package world

import (
	"fmt"
	"slices"
	"time"
)

// This file checks the guarantees of publish/subscribe. A message is "owed" to a subscription if it
// was sent after the subscription was confirmed and its publisher received a successful reply.
// Other messages may or may not be delivered. The rules are:
//
//  1. No message is delivered twice on one connection. Nor is it delivered both before a restart and to
//     a subscriber that arrives afterward (see message.predates).
//  2. No message is delivered from a script or transaction that did not commit, or from a failed
//     attempt to run one.
//  3. Messages are delivered in the order in which their connection sent them, and in the order of
//     the writes to their key.
//  4. There are no gaps. If an owed message is missing, no message that follows it under rule 3 is
//     delivered.
//  5. Within silenceLimit, an owed message is either delivered or the connection is closed. In a
//     healthy cluster, the limit is calmSilenceLimit.
//  6. In the absence of faults, a subscriber is disconnected only if its own node stops or leaves
//     the cluster (see messages.listen).
//  7. In a healthy cluster, a publisher is told the exact number of subscribers.
//  8. In a healthy cluster, PUBLISH and SPUBLISH never fail.

// silenceLimit is the longest that a subscriber may wait for an owed message, counting only the
// time during which its server is running. It consists of five seconds plus a tolerance for clocks
// and timers.
const (
	silenceLimit     = 6 * time.Second
	calmSilenceLimit = time.Second
)

func (m *message) String() string {
	text := fmt.Sprintf("message %d (%s of %s, sent at %v", m.number, m.form, m.connection, m.sentAt)
	if m.ackedAt != 0 {
		text += fmt.Sprint(", acknowledged at ", m.ackedAt)
	}
	if m.position != 0 {
		text += fmt.Sprintf(", write %d of %s", m.position, m.list)
	}
	return text + ")"
}

// precedes reports whether m must be delivered before other. A request with an unknown outcome may
// still be executing, so it is not ordered relative to later requests on its connection.
func (m *message) precedes(other *message) bool {
	byKey := m.position != 0 && m.position < other.position && m.list == other.list
	byConnection := m.ackedAt != 0 && m.number < other.number && m.connection == other.connection
	return byKey || byConnection
}

func (s *subscription) isOwed(m *message) bool {
	return m.ackedAt != 0 && m.sentAt > s.confirmedAt && m.sharded == s.sharded
}

// predates reports whether m was delivered before a restart that preceded s. A restart of the subscriber's
// own node counts if m had been acknowledged. Otherwise m may still have been on its way, so only a restart
// of all nodes counts, and only for a logged message, because a router may still be sending any other.
func (m *message) predates(s *subscription) bool {
	wasAcknowledged := m.ackedAt != 0 && m.ackedAt < s.serverStartedAt
	isSettled := m.list != "" || (m.ackedAt != 0 && m.ackedAt < s.beganAt)
	return wasAcknowledged || (isSettled && m.seenAt != 0 && m.seenAt < s.allRestartedAt)
}

func (s *subscription) indexOf(m *message) int {
	return slices.IndexFunc(s.got, func(d delivery) bool { return d.message == m })
}

// judge checks all published messages and subscriptions against the rules at the top of this file.
func (l *messages) judge() {
	for _, s := range l.subscriptions {
		for _, m := range l.sent {
			if violation := s.violation(m); violation != "" {
				l.w.fail("pubsub rule %s: %s, confirmed at %v", violation, s.name, s.confirmedAt)
				break
			}
		}
	}
	for _, m := range l.sent {
		minCount, maxCount := 0, 0 // these differ if a SUBSCRIBE was in flight
		for _, s := range l.subscriptions {
			if s.isOwed(m) && (s.leftAt == 0 || s.leftAt > m.ackedAt) {
				minCount++
			}
		}
		// A server counts a subscriber even if a later fault keeps the confirmation from arriving.
		for _, s := range l.attempts {
			if s.sharded == m.sharded && s.beganAt < m.ackedAt {
				maxCount++
			}
		}
		if m.calm && (m.count < minCount || m.count > maxCount) {
			l.w.fail("pubsub rule 7, exact count: %v returned %d, want %d to %d", m, m.count, minCount, maxCount)
			return
		}
	}
}

// violation describes the rule that the delivery of m to s violates. It returns "" if there is no
// violation.
func (s *subscription) violation(m *message) string {
	i := s.indexOf(m)
	earlier := s.got
	if i >= 0 {
		earlier = s.got[:i]
	}
	overtaking := slices.IndexFunc(earlier, func(d delivery) bool { return m.precedes(d.message) })
	// Measure how long the subscriber waited for m while its server was running.
	var silence time.Duration
	since := m.ackedAt
	// Both messages and disconnects wait for the subscriber's own scripts, which faults can slow down.
	if !m.calm {
		since = max(since, s.repliedAt)
	}
	for _, tick := range s.ticks {
		if tick > since && (i < 0 || tick < s.got[i].at) {
			silence += runningTick
		}
	}
	// A fault that follows soon after the acknowledgment can delay the message too.
	staysCalm := m.calm && s.calmAt > m.ackedAt+calmSilenceLimit
	switch {
	case s.isOwed(m) && i < 0 && overtaking >= 0:
		return fmt.Sprintf("4, no gap: %v is missing, but %v arrived", m, earlier[overtaking])
	case s.isOwed(m) && (silence > silenceLimit || (staysCalm && silence > calmSilenceLimit)):
		return fmt.Sprintf("5, no silent loss: the connection stayed open for %v without %v", silence, m)
	case i < 0:
	case slices.ContainsFunc(s.got[i+1:], func(d delivery) bool { return d.message == m }):
		return fmt.Sprintf("1, no duplicate: %v arrived twice", m)
	case m.predates(s):
		return fmt.Sprintf("1, no duplicate: %v was first delivered at %v, and arrived after a restart", m, m.seenAt)
	case m.list != "" && m.position == 0:
		return fmt.Sprintf("2, only committed: %v arrived, but its write is not in %s", m, m.list)
	case s.got[i].announced != 0 && s.got[i].announced != m.position:
		return fmt.Sprintf("2, only committed: %v arrived from a failed attempt that produced write %d",
			m, s.got[i].announced)
	case overtaking >= 0 && m.sentAt > s.confirmedAt:
		// Messages sent before the subscription are exempt, because a commit from before a power
		// failure may be recovered late.
		return fmt.Sprintf("3, order: %v arrived after %v", m, earlier[overtaking])
	}
	return ""
}
