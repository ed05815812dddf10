package simulator

// The simulator normally injects the faults of a Plan, which happen at fixed ticks of the virtual
// clock. The methods in this file let the system under test aim a fault at one particular message
// instead. For example, it can call Lose in place of Send to drop a commit message.
//
// Each message records as its cause the step that is executing (w.current), which is where the
// diagram of the run starts the message's arrow.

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
// a Restart event or the start of the calm period, the fault-free final part of a run.
func (w *World) Crash(node int) { w.nodes[node].up = false }
