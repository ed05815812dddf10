package optimistic

import (
	"bytes"
	"cmp"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/replay"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// runReplay is job.run for VEGA REPLAY key expected ops. The reply is 1, or 0 if the key has another value.
func runReplay(ws *workspace, j *job) error {
	args := j.request.Commands[0].Args
	key, ops := args[2], args[4]
	if ws.view == nil && ws.runner.Node.Clustered() {
		return ws.endAttempt(request.ErrNeedsCoordinator)
	}
	ws.replays = true
	ws.now = node.ReplayTime // so the copies include the keys that expire during the ops
	defer func() { ws.now = node.ReplayTime }()
	if err := cmp.Or(ws.copy(key), ws.charge(2*len(ops))); err != nil {
		return err
	}
	_, _, found := ws.Find(key, &ws.entry)
	if found != (len(args[3]) > 0) || found && !bytes.Equal(ws.entry.Value, args[3]) {
		j.w.Int(0)
		return nil
	}
	j.w.Int(1)
	return replay.Run(replayTarget{ws}, ws.runner.Commands, ops)
}

// replayTarget implements replay.Target.
type replayTarget struct{ ws *workspace }

func (t replayTarget) Copy(key []byte) error { return t.ws.copy(key) }
func (t replayTarget) SetTime(now int64)     { t.ws.now = now }
func (t replayTarget) Log(key, op []byte)    { t.ws.logs.AddAt(t.ws.runner.Partition(key), op, t.ws.now) }

func (t replayTarget) Begin(allKeys bool) error {
	t.ws.writes++
	if allKeys {
		return listing(t).reserve(request.Command{})
	}
	if t.ws.runner.Node.AboveMemoryCeiling() { // its source may be at the same limit, and delete keys next
		return request.ErrOutOfMemory
	}
	return nil
}

func (t replayTarget) LogEverywhere(op []byte) {
	for _, p := range t.ws.runner.Present() {
		t.ws.logs.AddAt(p, op, t.ws.now)
	}
}

func (t replayTarget) Execute(w *resp.Writer, db int, c request.Command) error {
	ws := t.ws
	ws.Database = db
	ws.StoreKeys(c.Spec, c.Args)
	defer ws.Release()
	ws.spent = command.Usage{} // the limits are for each of the source's writes
	err := ws.dispatch(w, c)
	return cmp.Or(ws.broken, err)
}
