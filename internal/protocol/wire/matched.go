package wire

// Only the status and the text of an error cross the network, so other processes recognize some errors by these
// phrases. Released clients match them too, which means that they must never change.
const (
	// NotConnectedText starts the message of an Unavailable error when a client, which may be a router or a
	// forwarding node, has no connection on which to send the request.
	NotConnectedText = "not connected"
	// InMemoryNodeText is part of the Unsupported error that a node without a disk returns when a partition is too
	// large to back up.
	InMemoryNodeText = "this in-memory node"
)
