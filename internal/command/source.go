package command

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// A Source is the request from which the first op of an entry was encoded. A standalone node applies
// an entry moments after encoding it, and passes the Source along so that the command does not have
// to be decoded, looked up and hashed a second time.
//
// A Source holds nothing that cannot be derived from the entry and the table. The log contains only
// the entry, and replaying it has exactly the same result.
type Source struct {
	Spec *Spec
	// Args are the arguments that were passed to Spec.Encode. The command may replace some of them
	// with equivalent spellings; see Call.Respell.
	Args [][]byte
	// Hash is the hash of the first key in the table that the entry is applied to.
	Hash uint64
}

// SetSource declares the request from which the next entry was encoded. The caller must call
// SetSource(nil) after applying that entry.
func (a *Applier) SetSource(source *Source) {
	a.source = source
	a.op.args = nil // do not retain the previous request
}

// takeCall sets a.op to the call op that is encoded in ops, using the entry's Source instead of
// decoding it. It returns false if there is no Source, or if the op holds more than a command.
func (a *Applier) takeCall(ops []byte) bool {
	source := a.source
	if source == nil || ops[0] != opCall || ops[1] != 0 {
		return false
	}
	o := &a.op
	o.code = opCall
	o.flags = 0
	o.expireAt = 0
	o.seed = 0
	o.spec = source.Spec
	o.args = source.Args
	if invariants.Enabled {
		spec, _ := o.commands.Resolve(o.args)
		invariants.Check(spec == o.spec && bytes.Equal(ops, AppendCall(nil, o.args)),
			"the source, a request for %s, does not match its entry", o.spec.Name)
	}
	return true
}
