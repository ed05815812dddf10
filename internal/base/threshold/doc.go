// Package threshold lets the simulator reach code that normally runs only under heavy load. A
// component passes the load at which it changes its behavior through [Vary] when it is created:
//
//	o.busyCopies = threshold.Vary(88)
//
// In a normal build, Vary returns its argument. In a simulation, it returns 1 half of the time, so
// that the nodes of one cluster differ. Use it only for thresholds that do not affect correctness.
package threshold
