package hash

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the expiry of individual hash fields. Each field stores its expiry as a Unix
// time in milliseconds, or 0 if it has none. Expired fields are removed lazily: reads skip them
// (see liveField), and writes remove them (see openHash).

// openHash opens the hash at the command's key for writing, and returns nil if the key holds
// another type.
//
// It first removes expired fields. To bound the cost of a write, it removes only a limited number
// of them, plus any expired fields that are named in the command's arguments. The caller can
// therefore assume that none of the fields it operates on has expired.
func openHash(c *command.Call) *store.Collection {
	h := c.Open(c.Args[1], store.KindHash)
	if h == nil {
		return nil
	}
	if removedAll := h.RemoveExpired(c.Now, command.MaxExpiredPerWrite, c.FieldChanged); !removedAll {
		for _, arg := range c.Args[2:] {
			if _, found := liveField(c, h, arg); !found && h.Delete(arg) {
				c.FieldChanged(arg)
			}
		}
	}
	if h.Changed() {
		c.FieldsExpired(c.Args[1])
	}
	return h
}

// liveField looks up a field, treating an expired field as missing.
func liveField(c *command.Call, h *store.Collection, name []byte) (e store.Element, found bool) {
	if e, found = h.Get(name); found && command.Expired(e.ExpireAt, c.Now) {
		return store.Element{}, false
	}
	return e, found
}

// expiryEvent returns the keyspace event for setting a field's expiry time to at. A time that has
// already passed deletes the field.
func expiryEvent(c *command.Call, at int64) string {
	if at <= c.Now {
		return "hdel"
	}
	return "hexpire"
}

// setExpiry sets a field's expiry time. If that time has already passed, it deletes the field
// instead and reports whether it did so.
func setExpiry(c *command.Call, h *store.Collection, field []byte, at int64) (removed bool) {
	if at <= c.Now {
		return h.Delete(field)
	}
	h.SetExpiry(field, at)
	c.ForceEvent(c.Args[1]) // notify even if the expiry time is unchanged
	return false
}

// parseExpiry parses an expiry argument and returns it as a Unix time in milliseconds. name is the
// command name to use in errors.
func parseExpiry(name, number []byte, unit parse.ExpiryUnit, now int64) (at int64, err *resp.Error) {
	v, ok := resp.ParseInt(number)
	switch {
	case !ok:
		return 0, command.ErrNotInteger
	case v < 0:
		return 0, resp.Err("invalid expire time, must be >= 0")
	}
	if at, ok = unit.Absolute(v, now); !ok || at >= command.MaxFieldExpiry {
		return 0, parse.ErrExpireTime(name)
	}
	return at, nil
}

// doHExpire returns the Spec.Do function for HEXPIRE and its variants. The reply for each field is
// -2 if the field is missing, 0 if the NX, XX, GT or LT condition is not met, 1 if the expiry was
// set, and 2 if the field was deleted because the time has already passed.
func doHExpire(unit parse.ExpiryUnit) func(*command.Call) {
	return func(c *command.Call) {
		h := openHash(c)
		if h == nil {
			return
		}
		at, err := parseExpiry(c.Args[0], c.Args[2], unit, c.Now)
		var conditions command.OpFlags
		var fields [][]byte
		if err == nil {
			fields, err = parseFields(c.Args[3:], 1, expireErrors, func(args [][]byte) (int, *resp.Error) {
				return conditionOption(&conditions, args[0])
			})
		}
		if c.ReplyIfError(err) {
			return
		}
		c.SetEvent(c.Args[1], expiryEvent(c, at))
		c.W.Array(len(fields))
		for _, name := range fields {
			e, found := liveField(c, h, name)
			switch {
			case !found:
				c.W.Int(-2)
			case !command.ExpiryAllowed(conditions, at, e.ExpireAt):
				c.W.Int(0)
			default:
				c.FieldChanged(name)
				c.W.Int(1 + collection.OneIf(setExpiry(c, h, name, at)))
			}
		}
	}
}

// doHTTL returns the Spec.Do function for HTTL, HEXPIRETIME and their millisecond variants. The
// reply for each field is its remaining time to live if relative is true, and its expiry time
// otherwise, rounded up to multiples of unit milliseconds. The reply is -1 for a field without an
// expiry and -2 for a missing field.
func doHTTL(relative bool, unit int64) func(*command.Call) {
	return func(c *command.Call) {
		eachField(c, readHash(c), func(_ []byte, e store.Element, found bool) {
			at := e.ExpireAt
			switch {
			case !found:
				c.W.Int(-2)
				return
			case at == 0:
				c.W.Int(-1)
				return
			case relative:
				at -= c.Now
			}
			c.W.Int((at + unit - 1) / unit)
		})
	}
}

// doHPersist implements HPERSIST. The reply for each field is -2 if the field is missing, -1 if it
// has no expiry, and 1 if its expiry was removed.
func doHPersist(c *command.Call) {
	h := openHash(c)
	eachField(c, h, func(name []byte, e store.Element, found bool) {
		switch {
		case !found:
			c.W.Int(-2)
		case e.ExpireAt == 0:
			c.W.Int(-1)
		default:
			h.SetExpiry(name, 0)
			c.FieldChanged(name)
			c.W.Int(1)
		}
	})
}

// mayReplyFields reports whether the values of the given fields fit within the reply limit.
func mayReplyFields(c *command.Call, h *store.Collection, fields [][]byte) bool {
	if c.Limits.Reply == 0 {
		return true
	}
	for _, name := range fields {
		if e, _ := liveField(c, h, name); !c.MayReply(len(e.Value) + command.ElementOverhead) {
			return false
		}
	}
	return true
}

func doHGetDel(c *command.Call) {
	h := openHash(c)
	if fields, _ := parsePlainFields(c.Args[2:]); h == nil || !mayReplyFields(c, h, fields) {
		return
	}
	eachField(c, h, func(name []byte, e store.Element, found bool) {
		if !found {
			c.W.Null()
			return
		}
		c.W.Bulk(e.Value)
		h.Delete(name)
		c.FieldChanged(name)
	})
}

// doHGetEX implements HGETEX, which returns the values of fields and optionally sets their expiry
// or, with the keyword PERSIST, removes it.
func doHGetEX(c *command.Call) {
	h := openHash(c)
	if h == nil {
		return
	}
	x := fieldExpiry{keyword: "persist"}
	fields, err := parseFields(c.Args[2:], 1, otherErrors,
		func(args [][]byte) (int, *resp.Error) { return x.option(c.Args[0], args, c.Now) })
	if c.ReplyIfError(err) || !mayReplyFields(c, h, fields) {
		return
	}
	if x.hasKeyword {
		c.SetEvent(c.Args[1], "hpersist")
	} else {
		c.SetEvent(c.Args[1], expiryEvent(c, x.at))
	}
	c.W.Array(len(fields))
	for _, name := range fields {
		e, found := liveField(c, h, name)
		if !found {
			c.W.Null()
			continue
		}
		c.W.Bulk(e.Value)
		switch {
		case x.hasKeyword:
			if e.ExpireAt != 0 {
				c.FieldChanged(name)
			}
			h.SetExpiry(name, 0)
		case x.given:
			c.FieldChanged(name)
			setExpiry(c, h, name, x.at)
		}
	}
}

// hsetexArgs holds the parsed arguments of HSETEX.
type hsetexArgs struct {
	fields    [][]byte // alternating names and values
	expiry    fieldExpiry
	fieldCond command.OpFlags // FNX or FXX
	keyCond   command.OpFlags // NX or XX, as in Valkey
}

func (x *hsetexArgs) parse(args [][]byte, now int64) (err *resp.Error) {
	x.expiry.keyword = "keepttl"
	x.fields, err = parseFields(args[2:], 2, otherErrors, func(rest [][]byte) (int, *resp.Error) {
		fieldCond := existenceOption(rest[0], "fnx", "fxx")
		keyCond := existenceOption(rest[0], "nx", "xx")
		switch {
		case fieldCond != 0 && x.fieldCond != 0:
			return 0, resp.Err("Only one of FXX or FNX arguments can be specified")
		// NX or XX may be repeated, but they cannot be combined.
		case keyCond != 0 && x.keyCond&^keyCond != 0:
			return 0, command.ErrSyntax
		case fieldCond == 0 && keyCond == 0:
			return x.expiry.option(args[0], rest, now)
		}
		x.fieldCond |= fieldCond
		x.keyCond |= keyCond
		return 1, nil
	})
	return err
}

// allowed reports whether the command's conditions are met. A hash whose fields have all expired
// counts as missing.
func (x *hsetexArgs) allowed(c *command.Call, h *store.Collection) bool {
	// XX requires the hash to have an unexpired field, and NX requires it to have none. Similarly,
	// FXX requires every named field to exist, and FNX requires that none does.
	if x.keyCond != 0 && (h.Len() > h.Expired(c.Now)) != (x.keyCond == command.IfPresent) {
		return false
	}
	for i := 0; i < len(x.fields) && x.fieldCond != 0; i += 2 {
		if _, found := liveField(c, h, x.fields[i]); found != (x.fieldCond == command.IfPresent) {
			return false
		}
	}
	return true
}

// doHSetEX implements HSETEX. It either sets all of the fields and replies with 1 or, if a
// condition is not met, sets none and replies with 0. With the keyword KEEPTTL, each field retains
// its expiry.
func doHSetEX(c *command.Call) {
	var x hsetexArgs
	if c.ReplyIfError(x.parse(c.Args, c.Now)) {
		return
	}
	h := openHash(c)
	if h == nil {
		return
	}
	if !x.allowed(c, h) {
		c.W.Int(0)
		return
	}
	hasTime := x.expiry.given && !x.expiry.hasKeyword
	for i := 0; i < len(x.fields); i += 2 {
		name := x.fields[i]
		at := x.expiry.at
		if x.expiry.hasKeyword {
			e, _ := liveField(c, h, name)
			at = e.ExpireAt
		}
		h.Set(name, x.fields[i+1])
		c.FieldChanged(name)
		// Without a time, 0 means no expiry. An explicit time of 0 (EXAT 0) is in the past and
		// deletes the field.
		if at != 0 || hasTime {
			setExpiry(c, h, name, at)
		}
	}
	if hasTime {
		c.AddEvent(c.Args[1], expiryEvent(c, x.expiry.at))
	}
	c.W.Int(1)
}

// hgetexOverdraft implements Spec.Overdraft for HGETEX. The overdraft classifies writes that are
// exempt from the memory limit even though they can add data. HGETEX adds data only when it sets an
// expiry time.
func hgetexOverdraft(args [][]byte) command.Overdraft {
	if resp.EqualFold(args[2], "fields") || resp.EqualFold(args[2], "persist") {
		return command.NoOverdraft
	}
	return command.OrdinaryOverdraft
}
