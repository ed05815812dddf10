//go:build !faketime

package client

// firstNode returns the node for the first attempt of a call. Only a simulation overrides the
// result of route.
func (c *Client) firstNode(routed *node) *node { return routed }
