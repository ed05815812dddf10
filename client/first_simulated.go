//go:build faketime

package client

// firstNode returns the node to use for the first attempt of a call. Normally that is routed, the
// node chosen by Client.route. A simulation (see sim/world) can override the choice, to mimic an
// outdated topology, by installing an Observer that has a FirstAddress method.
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
