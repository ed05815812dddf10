// Package legacy adapts forwarding to the nodes and routers of release 0.4.0, which do not know the
// FORWARD operation. It is needed only while a cluster runs at version 4 or has such a router, and
// can be deleted in the release after 0.5.0.
//
// Release 0.4.0 forwards a request as a COMMAND, and hides control information inside it. A bundle
// is a VEGA EXEC envelope in which "exec" is lowercase, a database is an inserted SELECT, and a
// condition such as a missing script has to be recognized by the text of the reply. This is the only
// package that knows those conventions:
//
//   - Encode turns a forward.Call into such a COMMAND, and Interpret and ClientReply translate the
//     reply.
//   - MarksBundle recognizes a bundle from a proxy of that release.
//
// A call has the same idempotency key and produces the same log entry in both formats. It is
// therefore executed once even if its attempts reach different releases.
package legacy
