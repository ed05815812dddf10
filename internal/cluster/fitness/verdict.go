package fitness

import "time"

// Cause is the reason why a node should not lead. The values are part of the peer protocol.
type Cause uint8

// The causes. All but None, Distance and Operator are faults.
const (
	None     Cause = iota
	Distance       // the node is far from the majority, which is in other zones
	Disk           // its log is slow to sync
	Network        // its round trips are slow
	CPU            // its process has to wait for a processor
	Stalls         // its disk has stalled, or its disk or process pauses repeatedly
	Crashes        // it has crashed repeatedly
	Operator       // an operator has said so; a Judge never reaches this verdict itself
	Clock          // its wall clock is far from its peers' clocks
)

var causeNames = [...]string{
	"none", "distance", "disk", "network", "cpu", "stalls", "crashes", "operator", "clock",
}

// String returns the name under which the cause appears in the status, the metrics and the log.
func (c Cause) String() string {
	if int(c) >= len(causeNames) {
		return "unknown"
	}
	return causeNames[c]
}

// IsFault reports whether something is wrong with the node.
func (c Cause) IsFault() bool { return c != None && c != Distance && c != Operator }

// Standing is the part of a verdict that every member of the cluster learns. The zero value
// describes a node that is fit to lead.
type Standing struct {
	// Cause is set while the node is sick or distant, and for as long as it is held back afterward.
	Cause Cause
	// Held is set if the node gives up its leaderships. A node with a Cause is not held if that would
	// hold back more than a minority of a group.
	Held  bool
	claim claim
}

// StandingBytes is the size of an encoded Standing: cause u8 | claim u8 | held u8.
const StandingBytes = 3

// Append appends the encoded standing to b.
func (s Standing) Append(b []byte) []byte {
	return append(b, byte(s.Cause), byte(s.claim), bit(s.Held, 1))
}

// DecodeStanding is the inverse of Append.
func DecodeStanding(b [StandingBytes]byte) Standing {
	return Standing{Cause: Cause(b[0]), claim: claim(b[1]), Held: b[2] != 0}
}

func bit(set bool, value byte) byte {
	if set {
		return value
	}
	return 0
}

// Reluctance orders the nodes by how little they want to lead. It is zero for a node that is not
// held back. A leader hands over to any replica whose node is less reluctant than its own.
func (s Standing) Reluctance() int {
	switch {
	case !s.Held:
		return 0
	case s.Cause == Distance:
		return 1
	case s.Cause == Operator:
		return 3
	case s.Cause == Clock:
		return 4
	}
	return 2
}

// Verdict is what a node has concluded about itself.
type Verdict struct {
	Standing
	Evidence
	Since time.Time // when the node was first found to have this cause, on its wall clock
	// Remaining is how much longer the node has to stay well before the verdict is lifted.
	Remaining time.Duration
}

// Evidence holds the most recent measurement that counted against a node.
type Evidence struct {
	// Measured is the node's own delay per write, the length of a stall, or the offset of its clock.
	Measured time.Duration
	// Usual is the commit cost of the fastest peer, for comparison with a delay.
	Usual time.Duration
	// Count is the number of consecutive crashes.
	Count int
}
