package console

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file executes the edits of the Keys page. An edit is a sequence of steps (see edit_steps.go):
// commands that compare the key with what the page showed, followed by the write. For example:
//
//	TYPE cart                                must reply hash
//	HGET cart apples                         must reply 2
//	HSETEX cart KEEPTTL FIELDS 1 apples 3
//
// A fixed script runs the steps, which makes them atomic. Unlike WATCH, a script is not disturbed by
// writes to other elements of a busy key. The user does not need permission to run EVAL, because the
// console grants it to the connection that runs this script. The node still checks each step against
// the user's own rules.

// editScript runs steps until one fails or has an unexpected reply. Each step is encoded in ARGV as
// the size and first bytes of the expected reply, the number of arguments, and the arguments. The
// script returns {} on success, {index} for an unexpected reply, and {index, error} for a failure.
const editScript = `-- An edit in the web console
local at, index = 1, 0
while at <= #ARGV do
  local size, start, last = ARGV[at], ARGV[at + 1], at + 2 + tonumber(ARGV[at + 2])
  local reply = redis.pcall(unpack(ARGV, at + 3, last))
  if type(reply) == 'table' then
    if reply.err then return {index, reply.err} end
    reply = reply.ok or reply[1]
  end
  if type(reply) == 'number' then reply = string.format('%d', reply) end
  if size == 'nil' then
    if reply then return {index} end
  elseif size ~= 'any' then
    if not reply or #reply ~= tonumber(size) or string.sub(reply, 1, #start) ~= start then return {index} end
  end
  at, index = last + 1, index + 1
end
return {}`

// Limits on a request to /console/edit.
const (
	maxEdits     = 100
	maxEditBytes = 4 << 20
)

// EditRequest is the body of a request to /console/edit. Each edit succeeds or fails independently.
type EditRequest struct {
	// ID is chosen at random for each action of the user. See recentEdits.
	ID       string `json:"id"`
	Database int    `json:"database"`
	Edits    []Edit `json:"edits"`
}

// An Outcome is the result of an Edit.
type Outcome struct {
	Status string `json:"status"`
	Reason string `json:"reason,omitempty"`
}

// The values of Outcome.Status. After a conflict or a rejection, nothing has been written.
const (
	EditDone     = "done"
	EditConflict = "conflict"
	EditRejected = "rejected"
	EditUnknown  = "unknown"
)

// failure returns the outcome for an error. It shortens the text, which may quote a long key.
func failure(status string, err error) Outcome {
	return Outcome{Status: status, Reason: fmt.Sprintf("%.400s", err)}
}

// edit serves /console/edit. It responds with one Outcome for each edit.
func (c *Console) edit(w http.ResponseWriter, r *http.Request) {
	var request EditRequest
	if !c.mayRead(w) || !readJSON(w, r, &request, maxEditBytes) {
		return
	}
	if request.ID == "" || len(request.Edits) > maxEdits {
		http.Error(w, fmt.Sprintf("a request needs an ID, and can have at most %d edits", maxEdits),
			http.StatusBadRequest)
		return
	}
	writeJSON(w, c.edits.once(userOf(r).Name, &request, func() []Outcome { return c.runEdits(r, &request) }))
}

// runEdits executes the edits that are valid and permitted, and rejects the others.
func (c *Console) runEdits(r *http.Request, request *EditRequest) []Outcome {
	cn, connectErr := c.connectAs(userOf(r).WithEval(), r, request.Database)
	if connectErr == nil {
		defer cn.close()
	}
	outcomes := make([]Outcome, len(request.Edits))
	plans := map[int][]step{} // of the edits that are sent to the node
	var scripts [][][]byte
	for i := range request.Edits {
		e := &request.Edits[i]
		steps, err := c.plan(userOf(r), request.Database, e)
		if err = cmp.Or(err, connectErr); err != nil {
			outcomes[i] = failure(EditRejected, err)
			continue
		}
		plans[i] = steps
		scripts = append(scripts, e.script(steps))
	}
	if len(scripts) == 0 {
		return outcomes
	}
	replies, err := cn.pipeline(scripts)
	for i := range outcomes {
		switch steps, sent := plans[i]; {
		case !sent:
		case err != nil:
			outcomes[i] = failure(EditUnknown, err)
		default:
			outcomes[i] = c.outcomeOf(steps, &replies[0])
			replies = replies[1:]
		}
	}
	return outcomes
}

// plan returns the first of an edit's alternatives whose commands the user could all have typed into
// the console. If there is none, it returns the reason why the last one is not allowed.
func (c *Console) plan(user *auth.User, db int, e *Edit) ([]step, error) {
	alternatives, err := e.alternatives()
	for _, steps := range alternatives {
		err = nil
		for _, s := range steps {
			err = cmp.Or(err, c.checkCommand(user, db, e.arguments(s, "")))
		}
		if err == nil {
			return steps, nil
		}
	}
	return nil, err
}

// script returns the EVAL command that runs the steps of an edit.
func (e *Edit) script(steps []step) [][]byte {
	eval := append(resp.Args("EVAL", editScript, "1"), e.Key)
	if e.Action == actionRename {
		eval = append(resp.Args("EVAL", editScript, "2"), e.Key, e.NewKey)
	}
	unique := "removed in the console " + rand.Text()
	for _, s := range steps {
		size, start := e.expectation(s)
		args := e.arguments(s, unique)
		eval = append(eval, []byte(size), start, []byte(strconv.Itoa(len(args))))
		eval = append(eval, args...)
	}
	return eval
}

// outcomeOf interprets the reply to editScript.
func (c *Console) outcomeOf(steps []step, r *reply) Outcome {
	switch err := r.Err(); {
	case err != nil && wire.ReportsUnknownOutcome(err.Error()):
		return failure(EditUnknown, err)
	case err != nil:
		return failure(EditRejected, err)
	case r.Kind != '*':
		return failure(EditUnknown, errReply)
	case len(r.Elements) == 0:
		return Outcome{Status: EditDone}
	case len(r.Elements) == 1:
		return Outcome{Status: EditConflict, Reason: steps[r.Elements[0].N].conflict}
	}
	err := resp.ServerError(r.Elements[1].Bulk)
	for _, earlier := range steps[:r.Elements[0].N] {
		// The steps are designed not to fail after a write, but if one does, the write stays.
		name, _, _ := strings.Cut(strings.ToLower(earlier.command), " ")
		if c.opts.Commands.Find(name).MayWrite() {
			return failure(EditUnknown, err)
		}
	}
	return failure(EditRejected, err)
}

// editable serves /console/editable. For each action on a key, it responds with the reason why the
// user cannot perform it, or with an empty string. The action "persist" is an expire that removes the
// TTL.
func (c *Console) editable(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Database int    `json:"database"`
		Key      []byte `json:"key"`
		Type     string `json:"type"`
	}
	if !c.mayRead(w) || !readJSON(w, r, &request, maxKeyRequestBytes) {
		return
	}
	shown := &Excerpt{}
	reasons := map[string]string{}
	for name, sample := range map[string]Edit{
		actionSet:    {Action: actionSet, Shown: shown},
		actionExpire: {Action: actionExpire, TTL: new("1")},
		"persist":    {Action: actionExpire, TTL: new("")},
		actionRename: {Action: actionRename, NewKey: request.Key},
		actionDelete: {Action: actionDelete},
		actionAdd:    {Action: actionAdd},
		actionChange: {Action: actionChange, Shown: shown},
		actionRemove: {Action: actionRemove, Shown: shown},
	} {
		sample.Key = request.Key
		sample.Type = request.Type
		reasons[name] = ""
		if _, err := c.plan(userOf(r), request.Database, &sample); err != nil {
			reasons[name] = failure(EditRejected, err).Reason
		}
	}
	writeJSON(w, reasons)
}
