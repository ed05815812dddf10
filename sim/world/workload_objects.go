//go:build simulated

package world

import (
	"context"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// objects is a generic workload in which three users operate on a shared object, such as a queue.
// Two of them use the Go client, and the third sends Redis commands to a client port. Their history
// must be linearizable with respect to a sequential model of the object.
type objects struct {
	w       *World
	name    string
	model   lincheck.Object
	step    func(visit)                // executes a random request
	readAll func(visit) lincheck.Reply // reads the entire object
	all     []*object
}

// An object is a single key, or several keys with the same hash tag, together with its history.
type object struct {
	key     string
	rec     *lincheck.Recorder
	unknown int      // number of writes with an unknown outcome
	taken   []string // for streams, IDs that were delivered but not yet acknowledged
	grouped bool     // for streams, whether the consumer group exists
}

// The users switch to a new object after objectRequests requests or objectUnknown unknown outcomes.
// This keeps the linearizability search well below its limit of objectSteps steps.
const (
	objectRequests = 150
	objectUnknown  = 2
	objectSteps    = 5_000_000
)

func newObjects(
	w *World, name string, model lincheck.Object, step func(visit), readAll func(visit) lincheck.Reply,
) *objects {
	return &objects{w: w, name: name, model: model, step: step, readAll: readAll}
}

// current returns the object that the next request should use.
func (l *objects) current() *object {
	if n := len(l.all); n == 0 || l.all[n-1].rec.Len() >= objectRequests || l.all[n-1].unknown >= objectUnknown {
		key := fmt.Sprintf("{%s-%d-%d}", l.name, l.w.cfg.Seed%100, n) // the slot varies with the seed
		l.all = append(l.all, &object{key: key, rec: lincheck.NewRecorder(l.w.rec.Now)})
	}
	return l.all[len(l.all)-1]
}

func (l *objects) run(ctx context.Context) {
	l.start(ctx, l.w.newUser(l.name, 0), l.step)
	u := l.w.newUser(l.name, 1)
	u.replica = &redisConn{u: u, port: clusterPort, readOnly: true}
	l.start(ctx, u, l.step)
	l.start(ctx, l.w.newRedisUser(l.name, 2), l.step)
}

// start makes u run step on the current object at regular intervals (see beat).
func (l *objects) start(ctx context.Context, u *user, step func(visit)) {
	u.start(ctx, func(ctx context.Context, u *user) { step(visit{u, l.current(), ctx}) })
}

func (l *objects) check(ctx context.Context) {
	u := l.w.newUser(l.name, 0)
	for _, o := range l.all {
		l.w.eventually(ctx, "reading "+o.key, func() error { return errorOf(l.readAll(visit{u, o, ctx})) })
		h := o.rec.History()
		for _, op := range h {
			l.w.result.addToHash(op.String())
			l.w.countEvent(l.name + ": " + string(op.Outcome))
		}
		l.w.checkObject(l.name, h, l.model)
	}
}

// A visit is the context for one step that a user performs on an object.
type visit struct {
	*user
	*object
	ctx context.Context
}

// record calls do, and adds the call and its reply to the object's history. The request string
// describes the call to the model.
func (v visit) record(kind lincheck.Kind, request string, do func() lincheck.Reply) lincheck.Reply {
	call := v.rec.Begin(lincheck.Op{Client: v.number, Kind: kind, Key: v.key, Value: request})
	reply := do()
	reply.Got = strings.ReplaceAll(reply.Got, largeFiller, largeMark)
	call.End(reply)
	v.w.log.Debug("REQUEST", "client", v.number, "key", v.key, "request", request,
		"outcome", reply.Outcome, "reply", reply.Got+reply.Error)
	if reply.Outcome == lincheck.Unknown && kind.Writes() {
		v.unknown++
	}
	return reply
}

// read and write execute a Redis command and record it in the history. In the command, @ is
// replaced by the object's key, as in "lpop @".
func (v visit) read(format string, args ...any) lincheck.Reply {
	return v.command(lincheck.Get, fmt.Sprintf(format, args...))
}

func (v visit) write(format string, args ...any) lincheck.Reply {
	return v.command(lincheck.Do, fmt.Sprintf(format, args...))
}

func (v visit) command(kind lincheck.Kind, text string) lincheck.Reply {
	text = strings.ReplaceAll(text, "@", v.key)
	args := strings.Fields(strings.ReplaceAll(text, largeMark, largeFiller))
	return v.record(kind, text, func() lincheck.Reply { return v.send(v.ctx, v.key, !kind.Writes(), args...) })
}

// largeMark is a placeholder for largeFiller in recorded requests, replies and model states, which
// keeps them short.
const largeMark = "…"

// largeFiller is appended to a value to make it large. A session treats any reply that contains it
// as a large reply.
var largeFiller = strings.Repeat("_", 5000)

// checkObject fails the run if the history h is not linearizable with respect to model, or if
// the search gives up before it can tell.
func (w *World) checkObject(workload string, h lincheck.History, model lincheck.Object) {
	verdict, problem := lincheck.CheckObject(h, model, lincheck.Options{Steps: objectSteps})
	if verdict != lincheck.Legal {
		w.fail("a history of the %s workload is %v: %v", workload, verdict, problem)
	}
}
