// Package pubsubtest runs publishers and subscribers against real servers, and checks the delivery
// guarantee in docs/consistency.md: a subscriber receives every acknowledged message exactly once,
// and each connection's messages in order, unless the server disconnects it.
//
//	w := pubsubtest.Start(ctx, nodes, 20*time.Millisecond)
//	defer w.Stop()
//	w.Forget() // optionally, ignore the messages that have been sent so far
//	…          // inject faults
//	summary, err := w.Check()
//
// Each node has one publisher and one subscriber. A publisher cycles through PUBLISH, a script and
// a transaction, and a message consists of its position in a list of all messages. The guarantee
// applies to single connections, so after any error a client closes its connection and starts over
// as a new publisher or subscriber.
//
// Sharded channels and messages from commits that span several partitions are not covered.
package pubsubtest
