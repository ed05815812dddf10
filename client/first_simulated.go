//go:build faketime

package client

// firstNode returns the node to use for the first attempt of a call. It allows a sim/world scenario
// to override the node chosen by route, in order to simulate an outdated topology.
func (c *Client) firstNode(routed *node) *node {
	if o, ok := c.opts.Observer.(interface{ FirstAddress() string }); ok {
		for _, n := range *c.all.Load() {
			if n.address == o.FirstAddress() {
				return n
			}
		}
	}
	return routed
}
