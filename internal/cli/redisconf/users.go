package redisconf

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file converts Redis's access control directives to the text of an ACL file (Result.Users).
// VegaDB cannot rename commands, so rename-command FLUSHALL "" adds flushall to the setting
// disabled-commands. A command with a secret name is denied by a rule in each user instead, so that
// it can be granted again. A directive that cannot be converted must never result in broader access.
//
// Each directive is a Line, whose verdict tells the user whether it was converted (Taken), is
// unnecessary (NotNeeded), or cannot be honored (NotPossible). If c.serving is true, the settings
// are for a server that is starting up with Redis's configuration. Otherwise they are for a
// generated configuration file, and the ACL file is written separately.

// convertUsers converts the user, aclfile, requirepass and rename-command directives. It reports
// whether the default user can log in without a password.
func (c *converter) convertUsers() (passwordless bool) {
	c.readACLFile()
	forbidden := c.convertRenames()
	lines := c.all("user")
	passwordLine, password := c.stringValue("requirepass", "")
	if c.serving && passwordLine != nil { // the server applies it to the users itself
		c.Settings.RequirePass = password
		passwordLine.setVerdict(Taken, "it is the default user's password")
		passwordLine = nil
		password = ""
	}
	// If an ACL file is needed but the configuration does not define the default user, start from
	// Redis's built-in definition.
	changesDefault := len(lines)+len(forbidden) > 0 || password != ""
	if changesDefault && !slices.ContainsFunc(lines, (*Line).isDefaultUser) {
		lines = append(lines, &Line{args: []string{auth.DefaultName, "on", "nopass", "~*", "&*", "+@all"}})
	}

	parser := auth.NewUsers(types.Table(), false)
	passwordless = true
	seen := map[string]bool{}
	for _, line := range lines {
		if len(line.args) == 0 || seen[line.args[0]] {
			c.fail(line, "needs a unique name")
			continue
		}
		seen[line.args[0]] = true
		if line.isDefaultUser() {
			passwordless = c.convertDefaultUser(parser, line, forbidden, passwordLine)
		} else {
			c.convertUser(parser, line, forbidden)
		}
	}
	switch {
	case c.Users == "":
	case !c.serving:
		c.Settings.UsersFile = c.opts.UsersFile
	case c.Settings.UsersFile != "":
		c.fail(lines[0], "cannot be combined with users-file: put the rules into that file")
	default:
		c.Settings.InlineUsers = c.Users
	}
	switch {
	case password == "":
		passwordLine.setVerdict(NotNeeded, "it is empty")
	// At this point, passwordless reflects only the default user's own rules. requirepass applies
	// only if those rules require no password.
	case !passwordless:
		passwordLine.setVerdict(NotNeeded, "the default user's rules override it, as in Redis")
	default:
		passwordLine.setVerdict(Taken, "its hash is stored as the default user's password in %s", c.opts.UsersFile)
		passwordless = false
	}
	return passwordless
}

func (l *Line) isDefaultUser() bool { return len(l.args) > 0 && l.args[0] == auth.DefaultName }

// convertDefaultUser is like convertUser, for the default user. It reports whether the user's own
// rules allow logging in without a password. If they do and requirepass is set, the hash of that
// password is added to the user, so that any server that reads the ACL file is protected.
func (c *converter) convertDefaultUser(parser *auth.Users, line *Line, forbidden []string, requirepass *Line) bool {
	otherUsers := c.Users
	user := c.convertUser(parser, line, forbidden)
	passwordless := user != nil && user.CanLogIn() && !user.NeedsPassword()
	if !passwordless || requirepass == nil || c.value(requirepass) == "" {
		return passwordless
	}
	// Discard the line that was just added, and convert the user again with the password.
	c.Users = otherUsers
	withPassword := &Line{args: append(slices.Clone(line.args), ">"+c.value(requirepass))}
	if c.convertUser(parser, withPassword, forbidden) == nil {
		c.fail(requirepass, "is too long")
	}
	return true
}

// convertUser adds the user defined by line to the ACL file, denying it the forbidden commands. It
// returns nil if the user's rules are invalid and the user is omitted.
func (c *converter) convertUser(parser *auth.Users, line *Line, forbidden []string) *auth.User {
	name := line.args[0]
	user, err := parser.ParseUser(&c.Settings, name, forbid(line.args[1:], forbidden))
	if err != nil {
		line.setVerdict(NotPossible, "%s cannot log in: %s", printable(name), err)
		if name == auth.DefaultName { // if omitted, it would have all permissions
			c.Users += "user default off\n"
		}
		return nil
	}
	c.Users += user.Line() + "\n"
	line.setVerdict(Taken, "%s is in %s", printable(name), c.opts.UsersFile)
	return user
}

// forbid appends rules such as -flushall to a user's rules, and to each of its selectors. A
// selector is a parenthesized group of rules, such as "(~x +@all)", that grants access
// independently and would otherwise bypass the denial.
func forbid(rules, forbidden []string) []string {
	if len(forbidden) == 0 {
		return rules
	}
	rules = slices.Clone(rules)
	inSelector := false
	for i, rule := range rules {
		inSelector = inSelector || strings.HasPrefix(rule, "(")
		if inside, ends := strings.CutSuffix(rule, ")"); inSelector && ends {
			rules[i] = inside + " " + strings.Join(forbidden, " ") + ")"
			inSelector = false
		}
	}
	return append(rules, forbidden...)
}

// convertRenames disables the commands that rename-command removes. It returns an ACL rule that
// denies each command that is hidden under another name.
func (c *converter) convertRenames() (forbidden []string) {
	for _, line := range c.all("rename-command") {
		if len(line.args) != 2 {
			c.fail(line, "needs two names")
			continue
		}
		name := strings.ToLower(line.args[0])
		switch spec := types.Table().Lookup([]byte(name)); {
		case spec == nil:
			line.setVerdict(NotNeeded, "VegaDB has no command %q", name)
		case spec.Flags&command.FlagNoAuth != 0:
			line.setVerdict(NotPossible, "every client may run %s: remove the setting", name)
		case line.args[1] == "":
			if disabled := c.Settings.DisabledCommandNames(); !slices.Contains(disabled, name) {
				c.Settings.DisabledCommands = strings.Join(append(disabled, name), ",")
			}
			line.setVerdict(Taken, "%s is in disabled-commands", name)
		case c.serving:
			line.setVerdict(NotPossible,
				`commands cannot be given another name: rename %s to "", or restrict it with ACL rules`, name)
		default:
			line.setVerdict(Taken, "every user gets the rule -%s; commands cannot be given another name, so "+
				"grant +%[1]s to a separate user for the clients that used the new name", name)
			forbidden = append(forbidden, "-"+name)
		}
	}
	return forbidden
}

// readACLFile adds the lines of the file named by the aclfile directive.
func (c *converter) readACLFile() {
	line, path := c.stringValue("aclfile", "")
	if path == "" {
		line.setVerdict(NotNeeded, "it is empty")
		return
	}
	path = c.resolvePath(path)
	if c.serving { // ACL LOAD and ACL SAVE need the original file
		c.applySetting(line, "users-file", path)
		return
	}
	data, err := c.load(path)
	if err != nil {
		c.fail(line, "cannot be read: "+err.Error())
		return
	}
	line.setVerdict(Taken, "its users are copied")
	for i, text := range strings.Split(string(data), "\n") {
		words := strings.Fields(text) // ACL files do not support quoting
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		user := &Line{File: path, Number: i + 1, Name: "user", args: words[1:]}
		if words[0] != "user" {
			c.fail(user, "must be the first word")
		}
		c.Lines = append(c.Lines, user)
	}
}
