// Package auth has the users of a server and decides what they may do. The model is that of Redis's ACL,
// with the databases of Valkey. There is also a limit on failed logins.
//
//	users, err := auth.NewManager(table, vfs.OS(), settings, logger)
//	user, err := users.Login(limiter, address, "shop", password)
//	err = user.Authorize(spec, args, db)            // a command: nil or a *Denial
//	ok := user.MayOnKey(auth.Get, key, 0)        // a native operation
//
// # Rights
//
// A user has one or more selectors. Each is a set of commands, with the keys, channels and databases that
// they may use (selector.go). A command is allowed if one selector allows all of it (authorize.go, quick.go).
// What a client does without a command counts as one (action.go). Rules such as +@read and %R~shop:*
// build the selectors (rules.go).
//
// # One source
//
// The users are replicated state: one ACL file (aclfile.go) with a revision, in the meta group.
//
//	ACL SETUSER, ACL LOAD … (change.go) ─┐  compare-and-swap              each revision
//	                                     ├─▶ Manager.update ─▶ Store ─▶ Users of each node ─▶ logins, requests
//	an edited users file (configured.go) ┘                        └───▶ Users of each router
//
// [Users] is the copy that a server checks against. It is empty at the start, and logins get [ErrLoading].
// The [Manager] of a node fills it after a majority has confirmed that the node's replica is current. A
// router asks a node. Two kinds of clients need no stored user: see [User.Guest] and [OperatorName].
//
// # Revocation
//
// A server checks the rights of its own clients, and the other servers trust it. So they must not work with a server
// that has old users. Each connection between two servers starts with the newest users ([Users.Newest],
// [Users.Learn]), and is closed if the other side still has a revision that has expired ([Users.Expired]). A server
// that has learned of a change late ends the connections that it may have served wrongly ([Users.Revoked]).
//
// # Invariants
//
//   - Only hashes of passwords are stored or returned. Errors do not quote text of a file that could be a
//     password.
//   - Every new wrong guess needs the same number of PBKDF2 iterations: the most that a user needs. A
//     repeated one needs none. It does not matter whether the user exists. So its time tells an attacker
//     nothing. Hashes are compared in constant time.
//   - An address that is locked out gets the same refusal for right, wrong and repeated passwords.
//   - Password checks use at most half of the CPUs, so that many logins cannot slow down the existing
//     connections too much.
//   - No request is checked against a users file, requirepass, or stored users from before the start.
//   - A start or a reload never opens a cluster that asks for a login. It never undoes a change of the users,
//     unless the operator has edited the same user in the command line or redis.conf of a standalone node.
//   - A change replaces all users at once, or none.
//   - A User is a snapshot. Code that acts for it later asks Users.Current for the current rights.
//   - The rules of a user, the caches and the limiter have a maximum size.
//
// Checking a password takes tens to hundreds of milliseconds. Logins and changes block for that
// time, so do not call them from an event loop. A successful login is cached while its user has that password,
// and equal logins share one check. A wrong login is cached for its address, until the users change. The
// caches hold only a MAC of name and password. Its key exists only in this process.
//
// There are no password policies, and no logins by certificates. See docs/decisions/0065, 0079, 0108 and 0122.
package auth
