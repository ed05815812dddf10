package fitness

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
)

// Probations bounds how long a node must be well before it leads again. The period doubles with each
// relapse, and starts over once the node has been free for Probations.Last. It must not be modified.
var Probations = backoff.Bounds{First: 30 * time.Second, Last: 10 * time.Minute}

const (
	// acuteFor is how long a node counts as sick, rather than recovering, after its last strike.
	acuteFor = 3 * time.Second
	// quickRecovery is the time within which slowness that was caused by leading disappears from the
	// measurements, once the node is held back.
	quickRecovery = window + 2*time.Second
)

// A penalty remembers one kind of trouble, from the first strike until the probation has ended.
type penalty struct {
	cause    Cause // None if the penalty is not in force
	evidence Evidence
	since    time.Time
	struckAt time.Duration

	holds  int           // how many holds in a row this kind of trouble has caused
	held   bool          // whether the penalty has led to a hold since it came into force
	heldAt time.Duration // when the last hold began
	freeAt time.Duration // when the last hold ended
	// followsLoad is set if the last slowness ended as soon as the node stopped leading.
	followsLoad bool
}

// strike puts the penalty into force, or restarts its probation.
func (p *penalty) strike(in *Input, cause Cause, evidence Evidence) {
	if p.cause == None {
		p.since = in.Wall
		if in.Now-p.freeAt > Probations.Last {
			p.holds = 0
			p.followsLoad = false
		}
	}
	p.cause = cause
	p.evidence = evidence
	p.struckAt = in.Now
}

// hold records that the node is held back because of this penalty.
func (p *penalty) hold(now time.Duration) {
	if !p.held {
		p.held = true
		p.heldAt = now
		p.holds++
	}
}

// remaining returns the rest of the probation. A penalty that has not led to a hold has none.
func (p *penalty) remaining(now time.Duration) time.Duration {
	if !p.held {
		return p.struckAt + acuteFor - now
	}
	return p.struckAt + Probations.After(p.holds) - now
}

func (p *penalty) isAcute(now time.Duration) bool { return now-p.struckAt < acuteFor }

// end takes the penalty out of force, but remembers it in case of a relapse.
func (p *penalty) end(now time.Duration) {
	if p.held {
		p.freeAt = now
		isMeasured := p.cause == Disk || p.cause == Network || p.cause == CPU
		p.followsLoad = isMeasured && p.struckAt-p.heldAt < quickRecovery
	}
	p.cause = None
	p.held = false
}
