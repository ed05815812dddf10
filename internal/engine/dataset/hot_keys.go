package dataset

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// SampleHotKeys offers each command and operation of a request to d.HotKeys. It is called for the
// reads and direct writes that the engine has accepted. A job samples its commands as it executes
// them, because a script's commands are not known in advance.
func (d *Dataset) SampleHotKeys(r *request.Request, countdown *keysample.Countdown) {
	for i := range r.Commands {
		if access, chosen := d.ChooseAccess(&r.Commands[i], countdown); chosen {
			d.HotKeys.Add(access, r.Now)
		}
	}
	for i := range r.Ops {
		if weight := d.HotKeys.Choose(countdown); weight > 0 {
			op := &r.Ops[i]
			d.HotKeys.Add(keysample.Access{Key: op.Key, Write: op.Code != wire.OpGet, Weight: weight}, r.Now)
		}
	}
}

// ChooseAccess decides whether to sample a command for the hot keys. If the command has several
// keys, a random one represents them all. The result points into the command's arguments.
func (d *Dataset) ChooseAccess(
	cmd *request.Command, countdown *keysample.Countdown,
) (access keysample.Access, chosen bool) {
	weight := d.HotKeys.Choose(countdown)
	if weight == 0 {
		return access, false
	}
	keys := cmd.KeyList()
	if keys.Len() == 0 {
		return access, false
	}
	i := rand.IntN(keys.Len())
	return keysample.Access{Key: keys.At(i), Write: cmd.MayChange(i), Weight: weight * float64(keys.Len())}, true
}
