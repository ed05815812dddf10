package simulator

// A plan's events happen at fixed ticks. The methods in this file let a system inject a fault into
// one particular message instead.

// SendLate is like Send, but the message arrives after exactly the given number of ticks, which
// must be positive.
func (w *World) SendLate(from, to int, message any, ticks int) {
	w.schedule(packet{from: from, to: to, message: message, cause: w.current}, ticks)
}

// Lose records a message that is sent but never arrives.
func (w *World) Lose(from, to int, message any) {
	w.lose(packet{from: from, to: to, message: message, cause: w.current})
}

// InFlight returns the number of messages that have been sent but not yet delivered.
func (w *World) InFlight() int { return w.inFlight }

// Crash crashes node, which must be the node that is currently executing. The node stays down until
// a Restart event or the start of the calm period.
func (w *World) Crash(node int) { w.nodes[node].up = false }
