package simulator

// The events of a plan happen at fixed ticks. With the methods in this file, a system can aim a fault at one
// particular message instead.

// SendLate is like Send, but the message takes exactly the given number of ticks, which must be positive.
func (w *World) SendLate(from, to int, message any, ticks int) {
	w.schedule(packet{from: from, to: to, message: message, cause: w.current}, ticks)
}

// Lose records a message that is sent but never arrives.
func (w *World) Lose(from, to int, message any) {
	w.lose(packet{from: from, to: to, message: message, cause: w.current})
}

// InFlight returns the number of messages that are on their way.
func (w *World) InFlight() int { return w.inFlight }

// Crash crashes the node whose step is running. It stays down until a Restart event, or until the faults end.
func (w *World) Crash(node int) { w.nodes[node].up = false }
