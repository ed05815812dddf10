// Package request defines the interface between a server's front ends, which speak the client
// protocols, and its backends, which execute requests.
//
//	RESP    (server/redis)  ─┐                ┌─▶ engine             serves this node's data
//	                         ├─▶  Request  ───┤
//	native  (server/native) ─┘                └─▶ proxy.ConnBackend  serves the whole cluster's data
//
// A front end converts every client request that accesses data into a [Request], passes it to a
// [Backend], and sends the resulting [Reply] in its own protocol. It does not need to know which
// kind of backend it is using:
//
//	r := request.Request{Commands: []request.Command{{Spec: hset, Args: args}}}
//	if err := backend.Admit(&r); err != nil {
//		request.WriteError(w, err)
//	} else if out := (request.Reply{W: w}); backend.Execute(&r, &out) {
//		// The reply is deferred. The backend has called Client.Defer and will call Reply.Done.
//	}
//
// Admit checks the request and saves an execution plan in the backend, which Execute then follows.
// The front end must therefore not admit another request between the two calls.
//
// The native front end translates a frame's header into Options, and its body into Commands, Ops or
// a Query (native.go). The engine reads only these fields. The original frame remains attached to
// the request so that the proxy can forward it.
//
// The package also contains logic that both backends need: permission checks (permissions.go),
// errors and their representation in each protocol (errors.go), database selection (databases.go),
// commands that list keys (listing.go, lister.go), and commands that enclose a whole Request
// (envelope.go). Package forward carries a Request to another node. Sockets, authentication and
// reply ordering are handled by package session.
//
// # Invariants
//
//   - Every Request that is passed to Execute receives exactly one Reply.
//   - A Reply whose Err is set contains no output. The status of Err indicates whether the request
//     may have taken effect.
//   - A request that completes immediately does not require any allocation.
package request
