//go:build faketime

package world

import (
	"context"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// objects is a workload in which three users share an object, such as a queue. Two have the Go
// client, and one sends Redis commands to a client port. Their history must be linearizable by the
// object's model.
type objects struct {
	w     *World
	name  string
	model history.Object
	step  func(visit)               // executes a random request
	whole func(visit) history.Reply // reads everything
	all   []*object
}

// object is one key, or several with a common tag.
type object struct {
	key     string
	rec     *history.Recorder
	unknown int      // writes with an unknown outcome
	taken   []string // of a stream: IDs that were delivered and are not acknowledged yet
	grouped bool     // of a stream: its consumer group exists
}

// The users continue with a new object after this many requests or unknown outcomes. This keeps the
// checker's search far below its limit.
const (
	objectRequests = 150
	objectUnknown  = 2
	objectSteps    = 200_000
)

func newObjects(
	w *World, name string, model history.Object, step func(visit), whole func(visit) history.Reply,
) *objects {
	return &objects{w: w, name: name, model: model, step: step, whole: whole}
}

// current returns the object for the next request.
func (l *objects) current() *object {
	if n := len(l.all); n == 0 || l.all[n-1].rec.Len() >= objectRequests || l.all[n-1].unknown >= objectUnknown {
		key := fmt.Sprintf("{%s-%d-%d}", l.name, l.w.cfg.Seed%100, n) // in another slot for other seeds
		l.all = append(l.all, &object{key: key, rec: history.NewRecorder(l.w.rec.Now)})
	}
	return l.all[len(l.all)-1]
}

func (l *objects) run(ctx context.Context) {
	l.start(ctx, l.w.newUser(l.name, 0), l.step)
	l.start(ctx, l.w.newUser(l.name, 1), l.step)
	l.start(ctx, l.w.newRedisUser(l.name, 2), l.step)
}

// start lets a user visit the current object at each beat.
func (l *objects) start(ctx context.Context, u *user, step func(visit)) {
	u.start(ctx, func(ctx context.Context, u *user) { step(visit{u, l.current(), ctx}) })
}

func (l *objects) check(ctx context.Context) {
	u := l.w.newUser(l.name, 0)
	for _, o := range l.all {
		l.w.eventually(ctx, "reading "+o.key, func() error { return errorOf(l.whole(visit{u, o, ctx})) })
		h := o.rec.History()
		for _, op := range h {
			l.w.result.note(op.String())
			l.w.countEvent(l.name + ": " + string(op.Outcome))
		}
		l.w.checkObject(l.name, h, l.model)
	}
}

// visit is one step of a user at an object.
type visit struct {
	*user
	*object
	ctx context.Context
}

// record executes do, and adds it to the history as a request to the model.
func (v visit) record(kind history.Kind, request string, do func() history.Reply) history.Reply {
	call := v.rec.Begin(history.Op{Client: v.number, Kind: kind, Key: v.key, Value: request})
	reply := do()
	reply.Got = strings.ReplaceAll(reply.Got, largeFiller, largeMark)
	call.End(reply)
	v.w.log.Debug("REQUEST", "client", v.number, "key", v.key, "request", request,
		"outcome", reply.Outcome, "reply", reply.Got+reply.Error)
	if reply.Outcome == history.Unknown && kind.Writes() {
		v.unknown++
	}
	return reply
}

// read and write execute and record a Redis command. @ stands for the object's key: "lpop @".
func (v visit) read(format string, args ...any) history.Reply {
	return v.command(history.Get, fmt.Sprintf(format, args...))
}

func (v visit) write(format string, args ...any) history.Reply {
	return v.command(history.Do, fmt.Sprintf(format, args...))
}

func (v visit) command(kind history.Kind, text string) history.Reply {
	text = strings.ReplaceAll(text, "@", v.key)
	args := strings.Fields(strings.ReplaceAll(text, largeMark, largeFiller))
	return v.record(kind, text, func() history.Reply { return v.send(v.ctx, v.key, !kind.Writes(), args...) })
}

// largeMark stands for largeFiller in requests, replies and models, which so stay short.
const largeMark = "…"

// largeFiller is the end of a large value. A reply with it counts as large for a session.
var largeFiller = strings.Repeat("_", 5000)

// checkObject fails the run if a model cannot explain a history of a workload.
func (w *World) checkObject(workload string, h history.History, model history.Object) {
	switch verdict, problem := history.CheckObject(h, model, history.Options{Steps: objectSteps}); verdict {
	case history.Illegal:
		w.fail("%v", problem)
	case history.Undecided:
		w.countEvent(workload + ": history too hard to check")
	}
}
