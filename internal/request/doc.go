// Package request is the contract between the front ends and the backends of a server.
//
//	RESP    (server/redis)  ─┐                ┌─▶ engine             the data of this node
//	                         ├─▶  Request  ───┤
//	native  (server/native) ─┘                └─▶ proxy.ConnBackend  the data of a whole cluster
//
// A front end turns whatever its client sends for data into a Request, and shows the Reply in its own protocol.
// It does not know which Backend it has:
//
//	r := request.Request{Commands: []request.Command{{Spec: hset, Args: args}}}
//	if err := backend.Admit(&r); err != nil {
//		request.WriteError(w, err)
//	} else if out := (request.Reply{W: w}); backend.Execute(&r, &out) {
//		// The reply comes later: the backend has called Client.Defer, and will call Reply.Done.
//	}
//
// Admit stores its plan in the Backend, and Execute uses that plan. So no other Admit may come between the two
// calls.
//
// The native front end translates the header of a frame into Options, and its body into Commands, Ops or a Query
// (native.go). The engine reads only these. The frame itself is there for the proxy, which forwards it.
//
// The package also has the rules that both backends share, so that each exists once: the rights that requests
// need (rights.go), the errors and their forms in both protocols (errors.go), databases (databases.go), the
// arguments of listings (listing.go), and the form in which a Request travels to another node (envelope.go).
//
// # Invariants
//
//   - Every Request that Execute gets has exactly one Reply.
//   - A Reply with Err has no bytes. The status of Err says whether the request may have taken effect.
//   - A request that is answered immediately needs no allocation.
//
// Sockets, logins and the order of replies belong to package session.
package request
