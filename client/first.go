//go:build !faketime

package client

// first returns the node for the first attempt of a call. Only a simulation can choose another one
// than route has.
func (c *Client) first(routed *node) *node { return routed }
