// Package auth handles users and their permissions. Users have a role and key prefixes, and are read from a
// file. There is also a limit on failed logins.
//
//	users, err := auth.Load(vfs.OS(), "users.toml")
//	user, err := users.Login(limiter, address, "shop", password)
//	if user.MayWrite() && user.AllowsKey([]byte("cart:17")) { … }
//
// The users file is TOML:
//
//	[users.default]                  # the user for Redis's AUTH without a user name
//	role = "admin"
//	password = "pbkdf2-sha256$600000$<salt>$<hash>"   # from: vega-server hash-password
//
//	[users.shop]
//	role = "write"                   # read, write or admin; each includes the previous ones
//	prefixes = ["shop:", "cart:"]    # permitted keys; default: all
//	password = "pbkdf2-sha256$…"
//
// Invariants:
//
//   - Passwords are never stored, logged or returned. Errors do not quote text of the file that could be a
//     password.
//   - Every login needs the same number of PBKDF2 iterations: the highest in the file. It does not matter
//     whether the user exists. So the time of a login tells an attacker nothing. (Logins in the cache are
//     faster.) Hashes are compared in constant time.
//   - Password checks use at most half of the CPUs, so that many logins cannot slow down the existing
//     connections too much.
//   - Reload replaces all users at once, or none if the file is invalid.
//   - A User is a snapshot. Code that acts for it later asks Users.Current for the present rights.
//   - The cache and the limiter have a maximum size.
//
// Checking a password takes tens to hundreds of milliseconds. Authenticate and Login block for that time,
// so do not call them from an event loop. Successful logins are cached until the users change, so a client
// can reconnect within a microsecond. The cache holds only a MAC of the password. Its key exists only in
// this process.
//
// There are no permissions for single commands, and no password policies.
package auth
