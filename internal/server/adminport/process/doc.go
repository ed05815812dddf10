// Package process serves the profiles and metrics that describe the whole process rather than a node.
//
// Only the binaries may import it. It depends on net/http/pprof and, through the Prometheus client,
// on expvar. Both register handlers on http.DefaultServeMux when they are initialized, so an
// application that embeds a node would publish its own profiles and command line without
// authentication.
package process
