//go:build (integration || long) && !memory

package memory

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/requests"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// smallReplies lists the commands that need no crowd, by reason. The HELP subcommands, which reply
// with a fixed text, are not listed.
var smallReplies = []struct {
	reason   string
	commands string
	// unchecked is set if a generated request would disturb the server or never get a reply.
	unchecked bool
}{
	{reason: "it replies with a status, a number or a short identifier", commands: `
		append decr decrby delex delifeq digest incr incrby incrbyfloat increx mset msetex msetnx psetex
		setex setnx setrange strlen bitcount bitop bitpos getbit setbit pfadd pfcount pfmerge
		copy dbsize del exists expire expireat expiretime move persist pexpire pexpireat pexpiretime pttl
		rename renamenx restore restore-asking touch ttl type unlink memory|usage
		object|encoding object|freq object|idletime object|refcount
		linsert llen lpush lpushx lrem lset ltrim rpush rpushx
		hdel hexists hincrby hincrbyfloat hlen hmset hset hsetex hsetnx hstrlen
		sadd scard sdiffcard sdiffstore sintercard sinterstore sismember smove srem sunioncard sunionstore
		zadd zcard zcount zdiffstore zincrby zintercard zinterstore zlexcount zrangestore zrank zrem
		zremrangebylex zremrangebyrank zremrangebyscore zrevrank zscore zunionstore
		geoadd geodist geosearchstore
		xack xadd xcfgset xdel xidmprecord xlen xnack xsetid xtrim
		xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid
		json.clear json.del json.forget json.merge json.mset json.set
		bf.add bf.card bf.exists bf.loadchunk bf.reserve
		ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.create ft.drop ft.dropindex
		function|delete function|flush function|kill function|load function|restore
		script|debug script|flush script|kill script|load publish spublish pubsub|numpat
		vega|consistency vega|install vega|move vega|replay vega|stage vega|trace
		acl|deluser acl|genpass acl|load acl|save acl|setuser acl|whoami asking auth readonly readwrite
		client|caching client|capa client|getredir client|id client|import-source client|no-evict
		client|no-touch client|setinfo client|setname client|tracking client|unblock client|unpause
		cluster|countkeysinslot cluster|keyslot cluster|myid cluster|myshardid command|count
		commandlog|len commandlog|reset config|resetstat config|rewrite config|set
		hotkeys|reset hotkeys|start hotkeys|stop latency|reset slowlog|len slowlog|reset memory|purge
		discard multi quit reset select unwatch watch wait waitaof lastsave time
		bgrewriteaof bgsave save sentinel|ckquorum sentinel|failover sentinel|myid`},
	{reason: "it replies with a status or a number", unchecked: true, commands: `
		client|kill client|pause client|reply flushall flushdb migrate replconf shutdown swapdb`},
	{reason: "it replies once per argument, so the charge for the request grows with the reply", commands: `
		bitfield bitfield_ro smismember zmscore geohash geopos xackdel xdelex bf.insert bf.madd bf.mexists
		hexpire hexpireat hexpiretime hpersist hpexpire hpexpireat hpexpiretime hpttl httl
		echo ping acl|dryrun command|getkeys command|getkeysandflags script|exists vega|version
		pubsub|numsub pubsub|shardnumsub subscribe psubscribe ssubscribe`},
	{reason: "its report has a fixed number of short fields", commands: `
		acl|cat bf.debug bf.info client|getname client|info cluster|info command|list config|get
		function|stats hello latency|doctor latency|history latency|latest lolwut memory|doctor
		memory|stats module|list role vega|info sentinel|get-master-addr-by-name sentinel|master`},
	{reason: "it has a line per node or partition, which no client can add", commands: `
		cluster|links cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots
		sentinel|masters sentinel|replicas sentinel|sentinels sentinel|slaves`},
	{reason: "it repeats the names of subscriptions, whose charge it releases", commands: `
		unsubscribe punsubscribe sunsubscribe`},
	{reason: "every crowd of transactions sends it", commands: "exec"},
	{reason: "its output is a stream with a limit of its own", unchecked: true, commands: "monitor sync"},
}

func TestCrowd_CoversEveryCommand(t *testing.T) {
	listed := map[string]int{}
	for _, s := range scenes(strings.Repeat("a", valueBytes)) {
		for _, request := range s.requests {
			listed[call{request: request}.spec().FullName()] = 1
		}
	}
	for _, group := range smallReplies {
		for name := range strings.FieldsSeq(group.commands) {
			listed[name]++
		}
	}
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		isOnlyContainer := len(spec.Subs) > 0 && !spec.ArityOK(1)
		if n := listed[spec.FullName()]; n != 1 && !isOnlyContainer && spec.Name != "help" {
			t.Errorf("%s is listed %d times, want it either in scenes or in smallReplies", spec.FullName(), n)
		}
	}
}

// The test sends generated requests for each command in smallReplies, on keys that hold a large
// element or many small ones.
func TestSmallReplies_AreSmallOnLargeKeys(t *testing.T) {
	keysOfGroup := map[string][]string{
		"string": {"string"}, "bitmap": {"string"}, "hash": {"hash", "fields"}, "list": {"list", "same"},
		"set": {"set"}, "sorted-set": {"zset"}, "geo": {"zset"}, "stream": {"stream", "consumers"},
		"hyperloglog": {"hll"}, "bf": {"bloom"}, "json": {"json", "numbers"},
	}
	bubble.Test(t, func(t *testing.T) {
		c := &crowd{t: t}
		c.start(valueBytes, slices.Sorted(maps.Keys(fixtures)), toNode(t).addr)
		for _, group := range smallReplies {
			for name := range strings.FieldsSeq(group.commands) {
				spec := types.Table().Find(name)
				if spec == nil {
					t.Errorf("smallReplies lists %s, which is not a command", name)
				} else if spec.ReturnsData {
					t.Errorf("smallReplies lists %s, which declares that it returns data", name)
				}
				if spec == nil || group.unchecked {
					continue
				}
				keys := keysOfGroup[spec.Group]
				if keys == nil {
					keys = []string{"string"}
				}
				for _, key := range keys {
					values := requests.Values{Key: "{m}", Number: "1", Repetitions: 1}
					values.IsJSON = slices.Contains(keysOfGroup["json"], key)
					for _, words := range requests.For(spec, values) {
						c.admin.Want(1, "COPY", key, "{m}", "REPLACE")
						conn := resptest.Dial(t, c.addr)
						if reply := conn.Do(words); len(reply) > budget.Prompt || resptest.Lost(reply) {
							t.Errorf("%q on %s returned %.80q (%d bytes), but is listed because %s",
								words, key, reply, len(reply), group.reason)
						}
						conn.Close()
					}
				}
			}
		}
	})
}
