//go:build faketime

package client

// firstNode returns the node to use for the first attempt of a call. This version is compiled only
// into the deterministic simulator (see sim/world), which is built with the faketime tag.
//
// Normally the result is routed, the node that the client's routing table selected. To mimic a
// client with an outdated table, a simulation can set Options.Observer, the client's tracing hook,
// to a value that also has a FirstAddress method. If that method returns the address of a known
// node, the first attempt goes there instead. Retries are routed as usual.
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
