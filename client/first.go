//go:build !faketime

package client

// firstNode returns the node to use for the first attempt of a call. The routed argument is the
// node that the client's routing table selected, normally the leader of the key's partition, and
// regular builds always use it.
//
// The method exists as a hook for the deterministic simulator, which is built with the faketime
// tag. Its version, in first_simulated.go, can send the first attempt to a different node in order
// to mimic a client with an outdated routing table.
func (c *Client) firstNode(routed *node) *node { return routed }
