package config

import "strings"

// Values of the acl-pubsub-default and acl-password-hash settings.
const (
	ResetChannels = "resetchannels"
	AllChannels   = "allchannels"

	HashPBKDF2 = "pbkdf2"
	HashSHA256 = "sha256"
)

// HasPasswords reports whether a users file or password is configured. Users defined inline in
// redis.conf count only if at least one of them has a password, which is stored as a #HASH rule.
func (c *Server) HasPasswords() bool {
	return c.UsersFile != "" || c.RequirePass != "" || strings.Contains(c.InlineUsers, " #")
}

// ExpectsPasswords reports whether clients will have to log in, which makes it safe to listen on a
// public address.
//
// This is also assumed for a node that joins a cluster, because it will receive the cluster's
// users. The assumption does not hold if the node uses client certificates instead of passwords and
// has no public plaintext port, or if protected-mode is off and the admin port is not public.
func (c *Server) ExpectsPasswords() bool {
	adminIsLocal, _ := isLoopbackAddr(c.AdminAddr)
	loginOptional := c.Unprotected() && (adminIsLocal || c.AdminAddr == "")
	addrIsLocal, _ := isLoopbackAddr(c.Addr)
	usesCertificates := c.TLSClientCA != "" && (c.AddrRequiresTLS() || addrIsLocal)
	inheritsUsers := c.Join != "" && !usesCertificates && !loginOptional
	return c.HasPasswords() || inheritsUsers
}

// Unprotected reports whether protected-mode is off.
func (c *Server) Unprotected() bool { return c.ProtectedMode == "no" }

// DisabledCommandNames returns the names in disabled-commands, in lower case.
func (c *Server) DisabledCommandNames() []string {
	return strings.Fields(strings.ToLower(strings.ReplaceAll(c.DisabledCommands, ",", " ")))
}

// userSettings returns the settings for users and passwords. The returned rows store their values
// in c.
func userSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "users-file", Redis: "aclfile", Example: "/etc/vegadb/users.acl",
			Help: "ACL file with the initial users of a new cluster. Edits are applied at startup or on SIGHUP",
			Detail: "If neither this file nor `requirepass` is set, every client is an administrator until " +
				"you change that with `ACL SETUSER`. See [where users come from](acl.md#where-users-come-from).",
			value: stringValue{&c.UsersFile, "file"},
		},
		{
			Name: "requirepass", Example: "a-long-password", Runtime: true,
			Help: "Password for the default user",
			Detail: "The password is treated as part of the users file, unless that file sets its own " +
				"password for `default`. `CONFIG SET requirepass` changes the password across the whole " +
				"cluster. The server erases the password from the process list at startup, but it is " +
				"visible until then, so prefer the configuration file or an environment variable.",
			value: passwordValue{stringValue{&c.RequirePass, "password"}},
		},
		{
			Name: "disabled-commands", Example: "flushall,keys",
			Help: "Comma-separated commands that no user may run on this server",
			Detail: "ACL rules cannot allow them. This is the equivalent of `rename-command NAME \"\"` " +
				"in Redis. In a cluster, set it on every node.",
			value: stringValue{&c.DisabledCommands, "name,…"},
		},
		{
			Name: "acl-pubsub-default", Example: AllChannels, Runtime: true,
			Help:  "Pub/Sub channel permissions that a new user or selector starts with",
			value: enumValue{&c.ACLPubSubDefault, []string{ResetChannels, AllChannels}, nil},
		},
		{
			Name: "acl-password-hash", Example: HashSHA256, Runtime: true,
			Help: "Hash algorithm for new passwords set by ACL SETUSER or requirepass",
			Detail: "`sha256` is the algorithm that Redis uses. Choose it only if a tool compares the " +
				"hashes or Redis must be able to read the users, and only with long random passwords.",
			value: enumValue{&c.ACLPasswordHash, []string{HashPBKDF2, HashSHA256}, nil},
		},
		{
			Name: "acllog-max-len", Example: "1000", Runtime: true,
			Help:  "Maximum number of entries in ACL LOG",
			value: intValue(&c.ACLLogMaxLen, 0, 10_000),
		},
	}
}
