package console

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// targetKeys is the number of keys after which a search stops.
	targetKeys = 100
	// maxKeys is the most keys that a search should return.
	maxKeys = 200
	// searchTimeLimit is the time after which a search returns the keys that it has found so far.
	searchTimeLimit = 300 * time.Millisecond
	// minScanCount and maxScanCount limit the number of keys that one SCAN visits.
	minScanCount, maxScanCount = 100, 12_800
	// scanReplyBytes limits the reply to one SCAN. A node ends a page after about 1 MiB of keys, and
	// a proxy may join two pages.
	scanReplyBytes = 4 << 20
)

// Key describes one key of the browser.
type Key struct {
	Key  []byte `json:"key"`
	Name string `json:"name"` // the key as text
	Type string `json:"type"`
	TTL  int64  `json:"ttl"`  // milliseconds; -1: does not expire; -2: the key no longer exists
	Size int64  `json:"size"` // bytes of a string, elements of other types; -1: unknown
}

type keysRequest struct {
	Database int    `json:"database"`
	Pattern  string `json:"pattern"` // as for SCAN; "": every key
	Type     string `json:"type"`    // "": every type
	Cursor   string `json:"cursor"`  // of the previous reply; "": from the start
}

type keysReply struct {
	Keys   []Key  `json:"keys"`
	Cursor string `json:"cursor"` // "0": the search has ended
}

// keys searches keys by pattern and type. A search over many keys needs several requests.
func (c *Console) keys(w http.ResponseWriter, r *http.Request) {
	var request keysRequest
	if !c.mayRead(w) || !readJSON(w, r, &request, maxRequestBytes) {
		return
	}
	c.answerWith(w, r, request.Database, func(cn *connection) (any, error) {
		found, cursor, err := c.search(cn, &request)
		if err != nil {
			return nil, err
		}
		keys, err := cn.describe(found)
		return keysReply{Keys: keys, Cursor: cursor}, err
	})
}

// mayRead reports whether the console may show keys. If not, it replies with 403.
func (c *Console) mayRead(w http.ResponseWriter) bool {
	if c.opts.Access() == config.ConsoleNone {
		http.Error(w, errStatisticsOnly.Error(), http.StatusForbidden)
		return false
	}
	return true
}

// search runs SCAN until it has found enough keys, by number or by bytes, or until searchTimeLimit has passed.
// It doubles COUNT each time, so that a pattern with few matches needs few round trips.
func (c *Console) search(cn *connection, r *keysRequest) (found [][]byte, cursor string, err error) {
	defer cn.reader.SetBudget(maxReplyBytes)
	began := c.opts.Clock()
	count := minScanCount
	foundBytes := 0
	for cursor = max(r.Cursor, "0"); ; { // "" sorts before "0"
		args := resp.Args("SCAN", cursor, "MATCH", cmp.Or(r.Pattern, "*"), "COUNT", strconv.Itoa(count))
		if r.Type != "" {
			args = append(args, resp.Args("TYPE", r.Type)...)
		}
		cn.reader.SetBudget(scanReplyBytes)
		answer, err := cn.ask(args...)
		if err == nil && len(answer.Elements) != 2 {
			err = errReply
		}
		if err != nil {
			return nil, "", err
		}
		batch := answer.Elements[1].Elements
		if len(found)+len(batch) > maxKeys && count > minScanCount {
			count = minScanCount // the keys are dense here: search this part again in smaller steps
			continue
		}
		for _, item := range batch {
			found = append(found, item.Bulk)
			foundBytes += len(item.Bulk)
		}
		cursor = string(answer.Elements[0].Bulk)
		enough := len(found) >= targetKeys || foundBytes >= maxReplyBytes
		if cursor == "0" || enough || c.opts.Clock().Sub(began) > searchTimeLimit {
			return found, cursor, nil
		}
		count = min(2*count, maxScanCount)
	}
}

// describe returns the type, expiry and size of keys.
func (cn *connection) describe(found [][]byte) ([]Key, error) {
	var commands [][][]byte
	for _, key := range found {
		commands = append(commands, [][]byte{[]byte("TYPE"), key}, [][]byte{[]byte("PTTL"), key})
	}
	replies, err := cn.all(commands)
	if err != nil {
		return nil, err
	}
	keys := make([]Key, 0, len(found))
	var sizes [][][]byte
	for i, key := range found {
		kind := &replies[2*i]
		ttl := &replies[2*i+1]
		if err := kind.Err(); err != nil {
			return nil, err
		}
		k := Key{Key: key, Name: resp.OneLine(key), Type: string(kind.Bulk), TTL: number(ttl)}
		if k.Type != "none" { // "none": the key has expired or was deleted since the SCAN
			keys = append(keys, k)
			sizes = append(sizes, append(bytes.Fields([]byte(cn.preview(k.Type).Size)), key))
		}
	}
	if replies, err = cn.all(sizes); err != nil {
		return nil, err
	}
	for i := range keys {
		keys[i].Size = number(&replies[i])
	}
	return keys, nil
}

// TypeView tells the page how to show the values of a type. See command.Preview.
type TypeView struct {
	Name string `json:"name"`
	command.Preview
}

func (c *Console) typeViews() (views []TypeView) {
	for _, typ := range c.opts.Commands.Types() {
		views = append(views, TypeView{Name: typ.Name, Preview: typ.Preview})
	}
	return views
}

// preview returns how to read a value, by the name of its type. A newer node may have a type that
// this one does not know: then the node refuses to read it as a string.
func (cn *connection) preview(typeName string) *command.Preview {
	commands := cn.console.opts.Commands
	return &cmp.Or(commands.TypeNamed([]byte(typeName)), commands.TypeOf(command.KindString)).Preview
}
