package console

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file translates an Edit into the commands that a user would type to check and change the
// value. edit.go executes them atomically.

// The actions of an Edit. The first five apply to a key, and the others to one of its elements.
const (
	actionCreate = "create"
	actionSet    = "set"
	actionExpire = "expire"
	actionRename = "rename"
	actionDelete = "delete"
	actionAdd    = "add"
	actionChange = "change"
	actionRemove = "remove"
)

// An Edit is one change to one key.
type Edit struct {
	Action string `json:"action"`
	Key    []byte `json:"key"`
	// Type is the type that the page showed, or the type to create. It may be empty for a delete.
	Type string `json:"type"`
	// Element is a field, a member, a list index or a stream ID. For a new stream entry, it is the
	// entry's field.
	Element []byte `json:"element"`
	Value   []byte `json:"value"` // the new string, document, field value, list element or score
	NewKey  []byte `json:"newKey"`
	// Shown is the value that the page showed for the key or the element. It is optional for a
	// delete, because the list of keys shows no values.
	Shown *Excerpt `json:"shown"`
	// TTL is the key's new time to live in seconds, as the user typed it. An empty string removes
	// the TTL, and nil keeps it.
	TTL *string `json:"ttl"`
	// ShownExpiry is the reply to PEXPIRETIME when the page showed the TTL, if the user may run it.
	ShownExpiry *int64 `json:"shownExpiry"`
}

// A step is one command of an edit. In command and want, a word such as $key stands for a part of
// the Edit.
type step struct {
	command string
	// want is the reply without which the edit is a conflict. If it is empty, any reply will do.
	want     string
	conflict string // explains a different reply to the user
}

const (
	valueChanged   = "the value has changed since it was shown"
	elementChanged = "the element has changed or been removed since it was shown"
	elementGone    = "the element no longer exists"
	keyGone        = "the key no longer exists"
	memberExists   = "this member already exists"
)

var (
	checkField = step{"HGET $key $element", "$shown", elementChanged}
	checkIndex = step{"LINDEX $key $element", "$shown", elementChanged}
	checkScore = step{"ZSCORE $key $element", "$shown", elementChanged}
)

// checkValue maps each type that is edited as a whole to the step that compares its value.
var checkValue = map[string]step{
	"string":    {"GET $key", "$shown", valueChanged},
	"ReJSON-RL": {"JSON.GET $key", "$shown", valueChanged},
}

// typeActions lists the steps for each type and action. Where there are several alternatives, the
// console uses the first one that the user's permissions allow. No alternative may fail after its
// first write has succeeded.
var typeActions = map[[2]string][][]step{
	{"string", actionSet}:    {{{command: "SET $key $value KEEPTTL"}}},
	{"ReJSON-RL", actionSet}: {{{command: "JSON.SET $key $ $value"}}},

	{"hash", actionAdd}: {
		{{"HSETNX $key $element $value", "1", "this field already exists"}},
		{{"HGET $key $element", "$nil", "this field already exists"}, {command: "HSET $key $element $value"}},
	},
	{"hash", actionChange}: {
		{checkField, {command: "HSETEX $key KEEPTTL FIELDS 1 $element $value"}},
		{
			checkField,
			{"HPTTL $key FIELDS 1 $element", "-1", "keeping this field's TTL requires permission to run HSETEX"},
			{command: "HSET $key $element $value"},
		},
	},
	{"hash", actionRemove}: {{checkField, {command: "HDEL $key $element"}}},

	{"list", actionAdd}:    {{{command: "RPUSH $key $value"}}},
	{"list", actionChange}: {{checkIndex, {command: "LSET $key $element $value"}}},
	// No command removes a list element by its index, so overwrite it with a unique value first.
	{"list", actionRemove}: {{checkIndex, {command: "LSET $key $element $unique"}, {command: "LREM $key 1 $unique"}}},

	{"set", actionAdd}:    {{{"SADD $key $element", "1", memberExists}}},
	{"set", actionRemove}: {{{"SREM $key $element", "1", elementGone}}},

	{"zset", actionAdd}:    {{{"ZADD $key NX $value $element", "1", memberExists}}},
	{"zset", actionChange}: {{checkScore, {command: "ZADD $key XX $value $element"}}},
	{"zset", actionRemove}: {{checkScore, {command: "ZREM $key $element"}}},

	{"stream", actionAdd}:    {{{command: "XADD $key * $element $value"}}},
	{"stream", actionRemove}: {{{"XDEL $key $element", "1", elementGone}}},
}

// maxTTLSeconds is far below the value at which EXPIRE would fail, after the value has been written.
const maxTTLSeconds = 1_000_000_000_000

var errTTL = fmt.Errorf("the TTL must be a whole number of seconds from 1 to %d, or empty for no TTL", maxTTLSeconds)

// alternatives validates the edit, and returns the sequences of steps that can perform it.
func (e *Edit) alternatives() (all [][]step, err error) {
	before, writes := e.actionSteps()
	if writes == nil {
		return nil, fmt.Errorf("the console cannot %.20s a value of type %.20q", e.Action, e.Type)
	}
	var after []step
	switch {
	case e.TTL == nil && e.Action == actionExpire:
		return nil, errTTL
	case e.TTL == nil:
	case e.Action != actionCreate && e.Action != actionSet && e.Action != actionExpire:
		return nil, errors.New("this action cannot change the TTL")
	case *e.TTL == "":
		after = []step{{command: "PERSIST $key"}}
	default:
		seconds, err := strconv.ParseUint(*e.TTL, 10, 64)
		if err != nil || seconds == 0 || seconds > maxTTLSeconds {
			return nil, errTTL
		}
		after = []step{{command: "EXPIRE $key " + strconv.FormatUint(seconds, 10)}}
	}
	if e.TTL != nil && e.ShownExpiry != nil {
		shown := strconv.FormatInt(*e.ShownExpiry, 10)
		before = append(before, step{"PEXPIRETIME $key", shown, "the TTL has changed since it was shown"})
	}
	for _, steps := range writes {
		steps = slices.Concat(before, steps, after)
		if e.Shown == nil && slices.ContainsFunc(steps, func(s step) bool { return s.want == "$shown" }) {
			return nil, errors.New("the edit does not say which value was shown")
		}
		all = append(all, steps)
	}
	return all, nil
}

// actionSteps returns the checks of the key with which the edit begins, and the alternatives that
// follow them. writes is nil if the type does not support the action.
func (e *Edit) actionSteps() (before []step, writes [][]step) {
	before = []step{{"TYPE $key", "$type", "the key has been deleted or has changed its type since it was shown"}}
	check, editedWhole := checkValue[e.Type]
	switch e.Action {
	case actionCreate:
		before = []step{{"TYPE $key", "none", "a key with this name already exists"}}
		if editedWhole {
			return before, typeActions[[2]string{e.Type, actionSet}]
		}
		return before, typeActions[[2]string{e.Type, actionAdd}]
	case actionExpire:
		return before, [][]step{nil}
	case actionRename:
		return before, [][]step{{{"RENAMENX $key $newkey", "1", "a key with the new name already exists"}}}
	case actionDelete:
		if e.Type == "" {
			before = nil
		}
		if editedWhole && e.Shown != nil {
			before = append(before, check)
		}
		return before, [][]step{{{"UNLINK $key", "1", keyGone}}, {{"DEL $key", "1", keyGone}}}
	case actionSet:
		before = append(before, check)
	}
	return before, typeActions[[2]string{e.Type, e.Action}]
}

// arguments returns the step's command for this edit. unique is a value that occurs in no list.
func (e *Edit) arguments(s step, unique string) (args [][]byte) {
	parts := map[string][]byte{
		"$key": e.Key, "$newkey": e.NewKey, "$element": e.Element, "$value": e.Value, "$unique": []byte(unique),
	}
	for word := range strings.FieldsSeq(s.command) {
		arg, isPart := parts[word]
		if !isPart {
			arg = []byte(word)
		}
		args = append(args, arg)
	}
	return args
}

// expectation returns the reply that a step wants in the form that editScript takes, which is a size
// and the first bytes.
func (e *Edit) expectation(s step) (size string, start []byte) {
	switch s.want {
	case "":
		return "any", nil
	case "$nil":
		return "nil", nil
	case "$shown":
		return strconv.FormatInt(e.Shown.Size, 10), e.Shown.Start
	case "$type":
		return strconv.Itoa(len(e.Type)), []byte(e.Type)
	}
	return strconv.Itoa(len(s.want)), []byte(s.want)
}
