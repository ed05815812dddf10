// Package forward defines the call that a proxy sends to the node that executes a client's request,
// and the result that it gets back.
//
// Everything that a proxy or a node bases a decision on has a field of its own. A [Call] states its
// caller, database, form, idempotency key and predecessor. A [Result] states whether the call took
// effect, and why not. Keys, values and replies are only carried along, so nothing that a user
// stores or that a script returns can change how a request is forwarded.
//
// A call reaches a node in one of two ways, and the node's engine sees the same request.Request in
// each case:
//
//	on this node      Call.Fill ──────────────────────────────────────────▶ engine
//	on another node   Call.Encode ──── FORWARD ───▶ Decoder.Decode ───────▶ engine
//
// # Format
//
// FORWARD is an operation of the native protocol. Each call is one frame with its own ID, so one
// write to a socket can hold the calls of many clients for many partitions, and the results return
// in any order. The frame's header holds whatever may differ between the attempts of a call, such as
// its idempotency key, predecessor and deadline (see wire.Request). The body stays the same. It
// starts with a fixed-size head that holds all counts:
//
//	u8 RESP version | u8 Form | u8 flags | u8 caller words | u16 database
//	u32 checks | u32 commands | u32 arguments in all commands
//	each check:    key, u64 version
//	each command:  u32 argument count, arguments
//	caller words:  user name, client address, ACL rules...
//	u64 read ID, if flag 2 is set
//
// Each key, argument and word is preceded by its u32 length. Flag 1 is CLIENT NO-TOUCH. The keys are
// in stored form, as everywhere behind a front end.
//
// Most calls have no caller words, because the proxy has already checked the user's permissions.
// Only scripts, transactions and searches need them, since the keys that they use are not known in
// advance.
//
// The reply is a wire.KindResult frame, whose header has a fixed size (see wire.Result). See
// docs/design/routing.md for the alternatives.
package forward
