//go:build !faketime

package client

// firstNode returns the node to use for the first attempt of a call, which in regular builds is
// always the node chosen by route. Simulation builds can override the choice; see
// first_simulated.go.
func (c *Client) firstNode(routed *node) *node { return routed }
