package auth

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Reason identifies the kind of permission that a user is missing. A user can have several
// selectors (independent sets of permissions). If all of them reject a command, the highest Reason
// is reported, because that selector came closest to allowing it.
type Reason uint8

// The reasons, in the order in which they are checked.
const (
	permitted Reason = iota
	NoDatabase
	NoCommand
	NoKey
	NoChannel
)

// String returns the reason's name as shown by ACL LOG.
func (r Reason) String() string { return [...]string{"", "database", "command", "key", "channel"}[r] }

// Denial is the error returned when a user does not have permission for a request. It wraps the
// *resp.Error that is sent to the client.
type Denial struct {
	Reason Reason
	User   string
	// Command is the denied request: a Redis command such as "config|get", a native operation such
	// as "native.PUT", or the path of an HTTP request.
	Command string
	Object  string // the denied command, key, channel or database
	// Needs describes the rules that would allow the request. It is set only if Command is not a
	// Redis command.
	Needs string

	database int    // the key's database; omitted from the message if 0
	option   string // "BY" or "GET" if Object is a SORT pattern
}

// Deny returns the Denial for a request that requires action a, which the user is not allowed to
// perform. command names the request in the error message.
func (u *User) Deny(command string, a Action) *Denial {
	needs := "+" + actionCommands[a].name
	switch a {
	case Flush:
		needs += " and alldbs"
	case Administer:
		needs = "an administrator, a user with " + needs
	}
	return &Denial{Reason: NoCommand, User: u.Name, Command: command, Object: command, Needs: needs}
}

// DenyKey returns the Denial for a command that the user may not run on the given stored key.
func (u *User) DenyKey(command string, stored []byte) *Denial {
	db, key := database.Split(stored)
	return &Denial{Reason: NoKey, User: u.Name, Command: command, Object: string(key), database: db}
}

func (d *Denial) Error() string { return d.Unwrap().Error() }

// maxShownBytes is the maximum number of bytes of a key or channel name that an error message
// includes.
const maxShownBytes = 100

// Unwrap returns the error reply for the client. The reply begins with Redis's text, because
// applications match on it. If that text does not identify the user, the command and the key, they
// are appended:
//
//	NOPERM No permissions to access a key (user shop may not run 'get' on the key "price:1")
func (d *Denial) Unwrap() error {
	missing := "database"
	where := "in database " + d.Object
	switch {
	case d.option != "":
		// Valkey's tests compare this text exactly, so nothing can be appended.
		return resp.Errf("%s option of SORT denied due to insufficient ACL permissions.", d.option)
	case d.Needs != "":
		return resp.Errorf("NOPERM", "%s (it needs %s)", d.Explain(), d.Needs)
	case d.Reason == NoCommand:
		return resp.NewError("NOPERM", d.Explain())
	case d.Reason != NoDatabase:
		missing = "a " + d.Reason.String()
		where = fmt.Sprintf("on the %s %q", d.Reason, d.Object[:min(len(d.Object), maxShownBytes)])
		if len(d.Object) > maxShownBytes {
			where += "..."
		}
		if d.database != 0 {
			where += fmt.Sprint(" in database ", d.database)
		}
	case d.Object == d.Command: // no argument names the database
		where = "in a database that it uses"
	}
	return resp.Errorf("NOPERM", "No permissions to access %s (user %s may not run '%s' %s)",
		missing, d.User, d.Command, where)
}

// Explain returns the denial as worded by ACL DRYRUN.
func (d *Denial) Explain() string {
	switch d.Reason {
	case NoCommand:
		return fmt.Sprintf("User %s has no permissions to run the '%s' command", d.User, d.Object)
	case NoDatabase:
		return fmt.Sprintf("User %s has no permissions to access database %s", d.User, d.Object)
	}
	return fmt.Sprintf("User %s has no permissions to access the '%s' %s", d.User, d.Object, d.Reason)
}
