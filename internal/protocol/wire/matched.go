package wire

// Only the status and the text of an error cross the network, so other processes recognize some errors by these
// phrases. Released clients match them too, which means that they must never change.
const (
	// NotConnectedText starts the message of an Unavailable error when a client has no connection
	// on which to send the request. That client may itself be a proxy or a node that is forwarding
	// the request. The command-line tool uses the phrase to distinguish an unreachable cluster from
	// a node that was reached but could not serve the request.
	NotConnectedText = "not connected"
	// InMemoryNodeText is part of the Unsupported error that a node without a disk returns when a
	// partition (one shard of the data) is too large to back up in memory. The tool that samples
	// data for compression dictionaries looks for the phrase, and then scans the keys instead.
	InMemoryNodeText = "this in-memory node"
)
