//go:build simulated

package client

// firstAddress returns the value for nodeclient.Options.FirstAddress. This version is compiled only
// into the deterministic simulator (see sim/world), which is built with the simulated tag.
//
// To mimic a client with an outdated routing table, a simulation can set Options.Observer, the
// client's tracing hook, to a value that also has a FirstAddress method.
func firstAddress(observer Observer) func() string {
	if o, ok := observer.(interface{ FirstAddress() string }); ok {
		return o.FirstAddress
	}
	return nil
}
