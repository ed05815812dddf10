package auth

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Reason says which right a user lacks. If all selectors refuse a command, the highest reason counts.
type Reason uint8

// The reasons.
const (
	permitted Reason = iota
	NoDatabase
	NoCommand
	NoKey
	NoChannel
)

// String returns the reason's name in ACL LOG.
func (r Reason) String() string { return [...]string{"", "database", "command", "key", "channel"}[r] }

// Denial is the error for every request that a user lacks a right for. It wraps the *resp.Error for the client.
type Denial struct {
	Reason Reason
	User   string
	// Command is what the user has tried: a Redis command such as "config|get", an operation such as
	// "native.PUT", or the path of an HTTP request.
	Command string
	Object  string // the command, key, channel or database
	// Needs has the rules that would allow a Command that is no Redis command.
	Needs string

	database int    // of a key; 0 is not shown
	option   string // of SORT, if Object is its pattern
}

// Deny returns the Denial for a command that counts as an action which the user may not take.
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

// DenyKey returns the Denial for a command that the user may not run on a stored key.
func (u *User) DenyKey(command string, stored []byte) *Denial {
	db, key := database.Split(stored)
	return &Denial{Reason: NoKey, User: u.Name, Command: command, Object: string(key), database: db}
}

func (d *Denial) Error() string { return d.Unwrap().Error() }

// maxShownBytes is how much of a key or channel a reply repeats.
const maxShownBytes = 100

// Unwrap returns the reply. It begins with the text of Redis, which programs look for. Then it names the user, the
// command and the key, unless Redis has done so:
//
//	NOPERM No permissions to access a key (user shop may not run 'get' on the key "price:1")
func (d *Denial) Unwrap() error {
	lacks := "database"
	where := "in database " + d.Object
	switch {
	case d.option != "": // the tests of Valkey compare the whole text
		return resp.Errf("%s option of SORT denied due to insufficient ACL permissions.", d.option)
	case d.Needs != "":
		return resp.Errorf("NOPERM", "%s (it needs %s)", d.Explain(), d.Needs)
	case d.Reason == NoCommand:
		return resp.NewError("NOPERM", d.Explain())
	case d.Reason != NoDatabase:
		lacks = "a " + d.Reason.String()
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
		lacks, d.User, d.Command, where)
}

// Explain returns the reply of ACL DRYRUN.
func (d *Denial) Explain() string {
	switch d.Reason {
	case NoCommand:
		return fmt.Sprintf("User %s has no permissions to run the '%s' command", d.User, d.Object)
	case NoDatabase:
		return fmt.Sprintf("User %s has no permissions to access database %s", d.User, d.Object)
	}
	return fmt.Sprintf("User %s has no permissions to access the '%s' %s", d.User, d.Object, d.Reason)
}
