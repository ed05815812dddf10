package console

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// targetKeys is the number of keys after which a search returns.
	targetKeys = 100
	// maxKeys is a soft limit on the number of keys that a search returns.
	maxKeys = 200
	// searchTimeLimit is the time after which a search returns the keys that it has found so far.
	searchTimeLimit = 300 * time.Millisecond
	// minScanCount and maxScanCount bound the COUNT argument of each SCAN.
	minScanCount, maxScanCount = 100, 12_800
	// scanReplyBytes limits the size of one SCAN reply. A node cuts a page off at about 1 MiB of
	// keys, and a proxy may concatenate two pages.
	scanReplyBytes = 4 << 20
	// maxKeyRequestBytes limits a request that names a key. The longest key fits several times.
	maxKeyRequestBytes = 4 << 20
	// maxExactNames is the maximum length of keysRequest.Names.
	maxExactNames = 2
)

// Key describes one key in the key browser. It omits whatever the user may not read.
type Key struct {
	Key  []byte `json:"key"`
	Name string `json:"name"` // the key as printable text
	Type string `json:"type"` // empty if unknown
	TTL  int64  `json:"ttl"`  // in milliseconds; -1 if it never expires, or if KnowsTTL is false
	Size int64  `json:"size"` // bytes for a string, elements for other types; -1 if unknown

	KnowsTTL  bool `json:"knowsTTL"`
	Deletable bool `json:"deletable"`
}

type keysRequest struct {
	Database int    `json:"database"`
	Pattern  string `json:"pattern"` // as in SCAN; empty matches every key
	Type     string `json:"type"`    // empty matches every type
	Cursor   string `json:"cursor"`  // from the previous reply; empty to start a search
	// Names are keys to look up directly, because a scan could take many requests to reach them.
	Names [][]byte `json:"names"`
}

type keysReply struct {
	Exact  []Key  `json:"exact,omitempty"` // the requested names that exist
	Keys   []Key  `json:"keys"`
	Cursor string `json:"cursor"`           // "0" when the search is complete
	NoScan string `json:"noScan,omitempty"` // why the user may only look up names
}

// keys serves /console/keys. It searches for keys by name, pattern and type. Searching a large
// database takes several requests, each of which continues from the previous cursor.
func (c *Console) keys(w http.ResponseWriter, r *http.Request) {
	var request keysRequest
	if !c.mayRead(w) || !readJSON(w, r, &request, maxKeyRequestBytes) {
		return
	}
	if len(request.Names) > maxExactNames {
		http.Error(w, fmt.Sprintf("a search can have at most %d names", maxExactNames), http.StatusBadRequest)
		return
	}
	c.respondWith(w, r, request.Database, func(cn *connection) (any, error) {
		exact, err := cn.describe(request.Names)
		if err != nil {
			return nil, err
		}
		result := keysReply{Keys: []Key{}, Cursor: "0"}
		result.Exact = slices.DeleteFunc(exact, func(k Key) bool {
			knownToExist := k.Type != "" || k.KnowsTTL
			return !knownToExist || (request.Type != "" && k.Type != request.Type)
		})
		if denial := c.checkCommand(cn.user, cn.database, resp.Args("SCAN", "0")); denial != nil {
			result.NoScan = denial.Error()
			return result, nil
		}
		found, cursor, err := c.search(cn, &request)
		if err != nil {
			return nil, err
		}
		result.Cursor = cursor
		result.Keys, err = cn.describe(found)
		return result, err
	})
}

// locate serves /console/locate. It reads no data and reveals no more than /console/cluster, so
// every user of the console may call it.
func (c *Console) locate(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Key []byte `json:"key"`
	}
	if !readJSON(w, r, &request, maxKeyRequestBytes) {
		return
	}
	var v *status.View
	var err error
	if facts := c.opts.Source.Facts(); facts.Cluster == nil {
		v = status.WithoutPeers(&facts.Node)
	} else if v, err = c.status(r.Context(), false); err != nil {
		fail(w, err)
		return
	}
	location, err := v.Locate(request.Key)
	respond(w, location, err)
}

// mayRead reports whether the console setting allows showing keys. If it does not, mayRead writes a
// 403 response.
func (c *Console) mayRead(w http.ResponseWriter) bool {
	if c.opts.Access() == config.ConsoleNone {
		http.Error(w, errStatisticsOnly.Error(), http.StatusForbidden)
		return false
	}
	return true
}

// search calls SCAN repeatedly until it has found enough keys, by count or by total size, or until
// searchTimeLimit has passed. It doubles COUNT on each call, so that a pattern with few matches
// needs only a few round trips.
func (c *Console) search(cn *connection, r *keysRequest) (found [][]byte, cursor string, err error) {
	// Each SCAN below has its own reply size limit. Restore the normal limit for later commands.
	defer cn.reader.SetBudget(maxReplyBytes)
	began := c.opts.Clock()
	count := minScanCount
	foundBytes := 0
	for cursor = max(r.Cursor, "0"); ; { // turns an empty cursor into "0"
		args := resp.Args("SCAN", cursor, "MATCH", cmp.Or(r.Pattern, "*"), "COUNT", strconv.Itoa(count))
		if r.Type != "" {
			args = append(args, resp.Args("TYPE", r.Type)...)
		}
		cn.reader.SetBudget(scanReplyBytes)
		scanReply, err := cn.call(args...)
		// A SCAN reply consists of the next cursor and a list of keys.
		if err == nil && len(scanReply.Elements) != 2 {
			err = errReply
		}
		if err != nil {
			return nil, "", err
		}
		batch := scanReply.Elements[1].Elements
		if len(found)+len(batch) > maxKeys && count > minScanCount {
			// Many keys match here, so scan this range again in smaller steps.
			count = minScanCount
			continue
		}
		for _, item := range batch {
			found = append(found, item.Bulk)
			foundBytes += len(item.Bulk)
		}
		cursor = string(scanReply.Elements[0].Bulk)
		enough := len(found) >= targetKeys || foundBytes >= maxReplyBytes
		if cursor == "0" || enough || c.opts.Clock().Sub(began) > searchTimeLimit {
			return found, cursor, nil
		}
		count = min(2*count, maxScanCount)
	}
}

// describe looks up the type, TTL and size of each key, omitting keys that no longer exist. It
// needs two round trips, because the command that returns the size depends on the type.
func (cn *connection) describe(found [][]byte) ([]Key, error) {
	var commands [][][]byte
	for _, key := range found {
		commands = append(commands, [][]byte{[]byte("TYPE"), key}, [][]byte{[]byte("PTTL"), key})
	}
	replies, err := cn.pipelineAllowed(commands)
	if err != nil {
		return nil, err
	}
	keys := make([]Key, 0, len(found))
	var sizeCommands [][][]byte
	for i, key := range found {
		kind := &replies[2*i]
		ttl := &replies[2*i+1]
		if key == nil {
			key = []byte{} // the empty name, which must not become null in JSON
		}
		k := Key{Key: key, Name: resp.OneLine(key), TTL: intValue(ttl), KnowsTTL: ttl.Err() == nil}
		if err := kind.Err(); err == nil {
			k.Type = string(kind.Bulk)
		} else if resp.ErrorClass(err) != "NOPERM" {
			return nil, err
		}
		if k.Type == "none" || k.TTL == -2 { // the key has expired or been deleted since the SCAN
			continue
		}
		_, err := cn.console.plan(cn.user, cn.database, &Edit{Action: actionDelete, Key: key, Type: k.Type})
		k.Deletable = err == nil
		keys = append(keys, k)
		if k.Type != "" {
			// Size is the text of the command that measures this type, without the key.
			sizeCommands = append(sizeCommands, append(bytes.Fields([]byte(cn.preview(k.Type).Size)), key))
		}
	}
	if replies, err = cn.pipelineAllowed(sizeCommands); err != nil {
		return nil, err
	}
	for i := range keys {
		keys[i].Size = -1
		if keys[i].Type != "" {
			keys[i].Size = intValue(&replies[0])
			replies = replies[1:]
		}
	}
	return keys, nil
}

// A TypeView tells the page how to display values of one type. See command.Preview.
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

// preview returns the commands for reading a value of the named type. A newer node may report a
// type that this node does not know. In that case preview falls back to the string commands, which
// the node will reject.
func (cn *connection) preview(typeName string) *command.Preview {
	commands := cn.console.opts.Commands
	return &cmp.Or(commands.TypeNamed([]byte(typeName)), commands.TypeOf(command.KindString)).Preview
}
