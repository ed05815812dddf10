//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// A trial is one attempt to use a feature during a liveness check (see liveness.go). Each feature
// is a method that sends commands with expect. After the first unexpected reply, which is stored in
// err, the remaining commands are skipped.
type trial struct {
	*livenessCheck
	ctx    context.Context
	name   string // unique to this attempt
	server *server
	here   *redisConn // connects to server
	there  *redisConn // connects to any reachable server
	err    error
}

// eachKey returns a new key in each partition that has a majority.
func (t *trial) eachKey() (keys []string) {
	for _, tag := range t.tags {
		keys = append(keys, t.name+"{"+tag+"}")
	}
	return keys
}

// anyKey returns a new key in one partition that has a majority.
func (t *trial) anyKey() string { return pick(t.operator.rng, t.eachKey()) }

// checkStep fails the trial if a step that started at began has exceeded stepLimit.
func (t *trial) checkStep(began time.Time, format string, args ...any) {
	t.log.Debug("STEP", "took", time.Since(began).Microseconds(), "what", fmt.Sprintf(format, args...))
	if took := time.Since(began); t.err == nil && t.stepLimit != 0 && took > t.stepLimit {
		t.err = fmt.Errorf("%s %w: %v, against a limit of %v", fmt.Sprintf(format, args...), errSlow, took, t.stepLimit)
	}
}

// errSlow marks the error of a trial in which a step exceeded stepLimit.
var errSlow = errors.New("took too long")

// expect sends a command, and returns its reply, which must start with want.
func (t *trial) expect(c *redisConn, want string, command ...string) string {
	if t.err != nil {
		return ""
	}
	defer t.checkStep(time.Now(), "%.40q on %s", command, c.only.address)
	reply := c.do(t.ctx, command...)
	if errorOf(reply) != nil || !strings.HasPrefix(reply.Got, want) {
		t.err = fmt.Errorf("%q on %s returned %q", command, c.only.address, reply.Got+reply.Error)
	}
	return reply.Got
}

// expectPush waits for a message that the server owes to t.here. The server may close the
// connection instead, but if it stays silent, the run fails even if a later attempt would succeed.
func (t *trial) expectPush(want string) {
	if t.err != nil {
		return
	}
	defer t.checkStep(time.Now(), "the arrival of %.40q", want)
	deadline := time.Now().Add(silenceLimit)
	reply := t.here.receive(deadline)
	if !strings.HasPrefix(reply.Got, want) {
		t.err = fmt.Errorf("received %q, want %q", reply.Got+reply.Error, want)
	}
	if t.err != nil && !time.Now().Before(deadline) && !t.here.orphaned() {
		t.fail("liveness: a client of %s stayed connected, but did not receive %q %s",
			t.server.address, want, t.situation)
	}
}

func (t *trial) keys() {
	for _, key := range t.eachKey() {
		t.expect(t.here, "OK", "set", key, t.name)
		t.expect(t.here, t.name, "getdel", key)
		t.expect(t.here, "nil", "get", key)
	}
}

// transactions allows one abort. The watched key is missing, so EXEC aborts if its leader has just moved,
// which the controller may cause at any time.
func (t *trial) transactions() {
	attempt := func(want string) (reply string) {
		t.expect(t.here, "OK", "watch", t.anyKey())
		t.expect(t.here, "OK", "multi")
		for _, key := range t.eachKey() {
			t.expect(t.here, "QUEUED", "incr", key)
		}
		return t.expect(t.here, want, "exec")
	}
	switch reply := attempt(""); {
	case reply == "nil":
		attempt("[1")
	case t.err == nil && !strings.HasPrefix(reply, "[1"):
		t.err = fmt.Errorf("EXEC on %s returned %q", t.here.only.address, reply)
	}
}

// scripts runs a new script. Loading it involves the meta group, which in a large cluster can lose its
// majority while most members are up. EVAL must work even then.
func (t *trial) scripts() {
	source := "return redis.call('INCR', KEYS[1]) -- " + t.name
	if !t.hasMeta {
		t.expect(t.here, "1", "eval", source, "1", t.anyKey())
		return
	}
	digest := t.expect(t.there, "", "script", "load", source)
	t.expect(t.here, "1", "evalsha", digest, "1", t.anyKey())
}

// queues blocks a worker, and then pushes the element that must wake it.
func (t *trial) queues() { t.wakeWorker(t.anyKey()) }

// wakeWorker blocks a worker on the given lists, and then pushes an element to one of them.
func (t *trial) wakeWorker(keys ...string) {
	key := pick(t.operator.rng, keys)
	t.expect(t.here, "0", "llen", key)
	if t.err != nil {
		return
	}
	deadline, _ := t.ctx.Deadline()
	t.here.write(deadline, slices.Concat([]string{"blpop"}, keys, []string{"0"})...)
	time.Sleep(10 * time.Millisecond)
	t.expect(t.there, "1", "rpush", key, "job")
	t.expectPush(array(key, "job"))
}

func (t *trial) pubsub() {
	t.expect(t.here, "[subscribe", "subscribe", t.name)
	t.expect(t.there, "", "publish", t.name, "hello")
	t.expectPush(array("message", t.name, "hello"))
}

// scriptMessages publishes from scripts that write, whose messages travel through the log.
func (t *trial) scriptMessages() {
	t.expect(t.here, "[subscribe", "subscribe", t.name)
	for _, key := range t.eachKey() {
		t.expect(t.there, "", "eval", setAndPublish, "1", key, t.name, key)
		t.expectPush(array("message", t.name, key))
	}
}

// setAndPublish stores its second argument in a key, and publishes it on the channel that the first
// argument names.
const setAndPublish = "redis.call('SET', KEYS[1], ARGV[2]) return redis.call('PUBLISH', ARGV[1], ARGV[2])"

func (t *trial) tracking() {
	key := t.anyKey()
	t.expect(t.here, "", "hello", "3")
	t.expect(t.here, "OK", "client", "tracking", "on")
	t.expect(t.here, "nil", "get", key)
	t.expect(t.there, "OK", "set", key, "")
	t.expectPush("[invalidate")
}

func (t *trial) watches() {
	key := t.anyKey()
	watch, err := t.server.db.Watch(t.ctx, key)
	t.err = err
	t.expect(t.there, "OK", "set", key, "")
	if t.err != nil {
		return
	}
	defer t.checkStep(time.Now(), "the arrival of the change")
	for _, t.err = range watch.Changes(t.ctx) {
		return
	}
	t.err = errors.New("the watch ended without a change")
}

func (t *trial) search() {
	key := "alive-document-" + t.anyKey()
	number := strings.TrimPrefix(t.name, "alive-")
	// Only the first attempt creates the index. The others are told that it already exists.
	t.expect(t.here, "", "ft.create", "alive", "prefix", "1", "alive-document-", "schema", "n", "tag")
	t.expect(t.there, "1", "hset", key, "n", number)
	t.expect(t.here, array("1", key), "ft.search", "alive", "@n:{"+number+"}", "nocontent")
}

// users adds a password through a node, and logs in with it.
func (t *trial) users() {
	password := fmt.Sprint(t.began.UnixNano())
	t.there.only = pick(t.operator.rng, t.nodes).machine // a router cannot change users
	t.there.port = clientPort
	if reply := t.there.do(t.ctx, "acl", "setuser", "alive", "on", ">"+password); !usersStored(reply) {
		t.err = errorOf(reply)
	}
	t.expect(t.here, "OK", "auth", "alive", password)
}

func (t *trial) backups() {
	const manySplits = 10
	if t.server != t.servers[0] { // the Go client contacts all the nodes that it needs
		return
	}
	before, statusErr := t.operator.status()
	_, t.err = backup.Take(t.ctx, t.server.db, backup.Local(vfs.NewMem(), t.name), backup.Options{})
	// Each split makes a backup start over, and a threshold of a few bytes causes one after another.
	if t.err != nil && statusErr == nil {
		after, err := t.operator.status()
		if err == nil && len(after.Partitions) >= len(before.Partitions)+manySplits {
			t.countEvent("liveness: backup failed during a series of splits")
			t.err = nil
		}
	}
	// Each leader needs disk space for a backup, and remains the leader as long as its log has space.
	if t.err != nil && slices.ContainsFunc(t.present(), func(m *machine) bool { return m.disk.full }) {
		t.countEvent("liveness: backup failed beside a full disk")
		t.err = nil
	}
}
