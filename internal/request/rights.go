package request

import (
	"bytes"
	"cmp"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Package auth decides what a user may do. This file asks it for each kind of request.

// Check returns an error if the caller may not run a command, or if its arguments are too large.
// Every command passes it or CheckIn, whether it arrives alone, in a transaction or in a script.
// maxValue is the setting max-value-bytes.
func (r *Request) Check(spec *command.Spec, args [][]byte, maxValue int64) error {
	if spec.Kind == command.KindEngine && writesToStandby(spec, args) && !r.Rights().MayAdmin() {
		return r.User.Deny(spec.FullName(), auth.Administer)
	}
	if r.User != nil && !r.User.AllowsOnFastPath(spec, args) {
		db := r.Database
		if r.Form == Transaction || r.Form == AllOrNothing {
			db = auth.AnyDatabase // a SELECT may come first, so the command is checked again when it runs
		}
		if err := r.User.Authorize(spec, args, db); err != nil {
			return err
		}
	}
	return spec.Validate(args, maxValue)
}

// CheckAt is Check for a backend. It also refuses a command that is too new for the cluster.
func (r *Request) CheckAt(version *clusterversion.Gate, cmd *Command, maxValue int64) error {
	if err := r.Check(cmd.Spec, cmd.Args, maxValue); err != nil {
		return err
	}
	return cmd.Spec.CheckVersion(cmd.Args, version.Current(), version)
}

// CheckIn is Request.Check for a command that runs while the database db is selected.
func (c *Caller) CheckIn(db int, spec *command.Spec, args [][]byte, maxValue int64) error {
	if c.User != nil && !c.User.AllowsOnFastPath(spec, args) {
		if err := c.User.Authorize(spec, args, db); err != nil {
			return err
		}
	}
	return spec.Validate(args, maxValue)
}

// writesToStandby reports whether a command is one with which a follower writes to a standby. Only an administrator
// may send these. For example, the ops inside a VEGA REPLAY are not checked one by one.
func writesToStandby(spec *command.Spec, args [][]byte) bool {
	restoresFunctions := len(args) == 4 && spec.Tag == command.TagFunctionRestore
	return spec.Tag == command.TagVegaReplay || (restoresFunctions && bytes.EqualFold(args[3], []byte("replay")))
}

// Rights returns the caller's user, or one with all rights if the caller needs no checks.
func (c *Caller) Rights() *auth.User { return cmp.Or(c.User, auth.Everybody()) }

// MayGet reports whether the caller may read a stored key with a native GET.
func (c *Caller) MayGet(key []byte) bool { return c.User == nil || c.User.MayOnKey(auth.Get, key, 0) }

// MayExecute reports whether the caller has the rights for a native operation on a key.
func (c *Caller) MayExecute(op *Op) bool { return c.User == nil || mayExecute(c.User, op) }

// Deny returns the error for an op that MayGet or MayExecute has refused.
func (c *Caller) Deny(op *Op) error { return c.User.DenyKey(NameOf(op.Code), op.Key) }

// NameOf returns the name of a native operation in refusals and logs, such as "native.PUT".
func NameOf(op wire.Op) string { return "native." + op.Name() }

func mayExecute(user *auth.User, op *Op) bool {
	var more auth.KeyUse
	if op.Flags&wire.WriteReturnOld != 0 {
		more = auth.UseRead
	}
	action := ActionOf(op.Code)
	if op.Code == wire.OpPut && op.Flags&wire.WriteDumped != 0 {
		action = auth.Restore
	}
	return user.MayOnKey(action, op.Key, more)
}

// ActionOf returns what a native operation counts as. Those that it does not list need an administrator.
func ActionOf(op wire.Op) auth.Action {
	switch op {
	case wire.OpGet, wire.OpGetBatch, wire.OpWatch:
		return auth.Get
	case wire.OpHistory: // it shows values of all types
		return auth.Dump
	case wire.OpPut, wire.OpWriteBatch:
		return auth.Set
	case wire.OpDelete:
		return auth.Delete
	case wire.OpIncrement:
		return auth.Increment
	case wire.OpExpire:
		return auth.Expire
	case wire.OpPersist:
		return auth.Persist
	case wire.OpScan, wire.OpMemory:
		return auth.Scan
	case wire.OpCount:
		return auth.Count
	case wire.OpFlush:
		return auth.Flush
	case wire.OpSnapshot:
		return auth.Snapshot
	case wire.OpPublish:
		return auth.Publish
	case wire.OpStats:
		return auth.Statistics
	}
	return auth.Administer
}

// ScanShows reports whether a native SCAN with these flags may show an entry to a user. typed is set if
// the value is not a string.
func ScanShows(user *auth.User, flags uint8, key []byte, typed bool) bool {
	switch {
	case flags&wire.ScanKeysOnly != 0:
		return user.SeesKey(key)
	case typed:
		return user.MayOnKey(auth.Dump, key, 0)
	}
	return user.MayOnKey(auth.Get, key, 0)
}

// authorizeWatch returns an error unless a user may read all keys that a native WATCH or HISTORY can show.
func authorizeWatch(user *auth.User, op wire.Op, key []byte, isPrefix bool) error {
	switch {
	case user == nil:
		return ErrUserRemoved
	case isPrefix && !user.MayOnPrefix(auth.Get, key):
		return user.DenyKey(NameOf(op), []byte(string(key)+"*"))
	case !isPrefix && !user.MayOnKey(auth.Get, key, 0):
		return user.DenyKey(NameOf(op), key)
	}
	return nil
}

// MayStillWatch checks a client's right to a key or prefix again, after its native WATCH or HISTORY has waited.
func MayStillWatch(client Client, op wire.Op, key []byte, isPrefix bool) error {
	return authorizeWatch(client.PresentUser(), op, key, isPrefix)
}

// AuthorizeMemoryScan returns an error unless a user may list keys and ask for their sizes.
func AuthorizeMemoryScan(user *auth.User) error {
	for _, action := range []auth.Action{auth.Scan, auth.MemoryUsage} {
		if !user.May(action) {
			return user.Deny(NameOf(wire.OpMemory), action)
		}
	}
	return nil
}
