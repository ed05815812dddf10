//go:build faketime

package client

// firstNode lets a scenario of sim/world choose the node for the first attempt of a call,
// as an outdated topology would.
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
