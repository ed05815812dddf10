// Package auth implements authentication and access control. It manages a cluster's users, verifies
// logins, limits the rate of failed logins, and decides which requests each user may make. The
// model is Redis's ACL system, extended with Valkey's per-database permissions.
//
// Nodes and routers both use this package, and "server" below means either one. Typical use looks
// like this:
//
//	users, err := auth.NewManager(table, vfs.OS(), settings, logger)
//	user, err := users.Login(limiter, address, "shop", password)
//	err = user.Authorize(spec, args, db)  // a Redis command; returns nil or a *Denial
//	ok := user.MayOnKey(auth.Get, key, 0) // a native protocol operation
//
// # Permissions
//
// A user has one or more selectors. A selector is a set of commands together with the keys,
// channels and databases that those commands may access (selector.go). A request is allowed if a
// single selector permits the command and everything that it accesses (authorize.go, with a fast
// path in quick.go). Selectors are built from ACL rules such as +@read and %R~shop:* (rules.go).
// Operations that are not Redis commands, such as native protocol requests, require the same
// permissions as an equivalent command (action.go).
//
// Several functions take a "stored key". This is a key in its internal form, which includes a
// prefix that identifies its database, except in database 0.
//
// # Replication
//
// The users are stored in the meta group (see package metagroup). They take the form of a single
// document in ACL file format (document.go) with a revision number. This stored document is the
// only source of truth. A server parses only the users that differ from the previous revision
// (stored.go). Every change goes through the same path:
//
//	ACL SETUSER, ACL LOAD … (change.go) ─┐  compare-and-swap              each revision
//	                                     ├─▶ Manager.update ─▶ Store ─▶ Users of each node ─▶ logins, requests
//	an edited users file (configured.go) ┘                        └───▶ Users of each router
//
// [Users] is the in-memory copy against which a server checks logins and requests. It is empty at
// startup, and logins fail with [ErrLoading] until it is populated. On a node, the [Manager]
// populates it once a majority has confirmed that the node's replica is up to date. A router
// fetches the users from a node. Two kinds of clients can connect without a stored user; see
// [User.Guest] and [OperatorName].
//
// # Revocation
//
// Each server checks the permissions of its own clients, and the other servers trust the requests
// that it forwards. They must therefore stop cooperating with a server whose users are out of date.
// A revision expires a few seconds after it has been replaced, and three mechanisms enforce this:
//
//   - Every connection between two servers begins with an exchange of the newest users
//     ([Users.Newest], [Users.Learn]).
//   - The connection is closed if the other side is still using an expired revision
//     ([Users.Expired]).
//   - A server that learns of a change late closes the client connections that it may have served
//     with outdated permissions ([Users.Revoked]).
//
// # Invariants
//
//   - Passwords are stored and returned only as hashes. Errors never quote text from a file that
//     could be a password.
//   - The time that a failed login takes reveals nothing, not even whether the user exists. Every
//     new wrong guess runs the same number of PBKDF2 iterations, the maximum that any user
//     requires, and a repeated wrong guess runs none. Hashes are compared in constant time.
//   - A locked-out address receives the same error for correct, wrong and repeated passwords.
//   - Password checks use at most half of the CPUs, so that a flood of logins cannot starve
//     existing connections.
//   - Requests are never checked directly against a users file or requirepass, or against stored
//     users that have not been confirmed since startup.
//   - A restart or reload never enables unauthenticated access to a cluster that requires a login.
//     A node with requirepass does not start to serve without a password.
//   - A user or password that an edit removes from the users file is revoked, unless it belongs to
//     the last administrator or the edit is late (lineage.go). Manager.Problem then reports it.
//     Lines that were not edited change nothing (merge.go).
//   - A return to an earlier users file is an ordinary edit, except that it never restores a login
//     that a command has withdrawn (history.go).
//   - Changes are atomic: either all the affected users are updated or none are.
//   - A User is an immutable snapshot. Code that acts on a user's behalf later must call
//     Users.Current to obtain the current permissions.
//   - A user's rules, the caches and the limiter all have a bounded size.
//
// # Cost of password checks
//
// Checking a password takes tens to hundreds of milliseconds. Logins and changes to users block for
// that long, so do not call them from an event loop. To reduce the cost, identical concurrent
// logins share one check, and results are cached. A successful login stays cached for as long as
// the user keeps that password. A failed login is cached per address until the users change. The
// caches are keyed by a MAC of the name and password, and the MAC key never leaves the process.
//
// Password policies and certificate-based logins are not supported. See docs/design/users.md.
package auth
