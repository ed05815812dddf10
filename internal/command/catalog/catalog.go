package catalog

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
)

// Flags that many commands have together.
const (
	forAdmins    = command.FlagAdmin | command.FlagNoScript
	notInScripts = command.AlwaysServed | command.FlagNoScript
	immediate    = command.AlwaysServed | command.FlagFast
)

// Commands returns the commands that belong to no data type.
func Commands() command.Family {
	return command.Family{
		Groups: []command.Group{
			{Name: "search", Title: "Search", Category: "search"},
			{Name: "transactions", Title: "Transactions", Category: "transaction"},
			{Name: "pubsub", Title: "Publish and subscribe", Category: "pubsub"},
			{Name: "scripting", Title: "Scripts", Category: "scripting"},
			{Name: "connection", Title: "Connection", Category: "connection"},
			{Name: "server", Title: "Server"},
			{Name: "cluster", Title: "Cluster"},
			{Name: "sentinel", Title: "Sentinel"},
			{Name: "vegadb", Title: "VegaDB's own"},
		},
		Access: allowLists(),
		Scopes: scopes(),
		Commands: slices.Concat(
			connectionCommands(), serverCommands(), monitoringCommands(), memoryCommands(), aclCommands(),
			scriptCommands(), clusterCommands(), pubsubCommands(), transactionCommands(),
			sentinelCommands(), vegaCommands(), searchCommands(),
		),
	}
}

// scopes declare what the commands without keys are about. Decision 0107 has the reasons.
func scopes() map[command.Scope]string {
	return map[command.Scope]string{
		command.ScopeConnection: `
			auth hello ping echo quit reset select asking readonly readwrite replconf
			multi exec discard unwatch wait waitaof
			subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe
			client command module vega script|debug cluster|keyslot acl|cat acl|genpass acl|whoami`,
		command.ScopeNode: `
			info role time lolwut monitor slowlog commandlog latency hotkeys memory
			save bgsave bgrewriteaof lastsave shutdown config|get config|resetstat acl|log acl|save
			function|stats vega|info sentinel|myid
			cluster|myid cluster|myshardid cluster|links cluster|slot-stats`,
		command.ScopeCluster: `
			keys scan clusterscan randomkey dbsize flushall flushdb swapdb sync
			publish spublish pubsub script function acl config cluster sentinel
			client|kill client|list client|unblock client|pause client|unpause
			ft.create ft.alter ft.aliasadd ft.aliasupdate ft.aliasdel ft.dropindex ft.drop
			ft._list ft.info ft.search ft.aggregate ft.cursor`,
	}
}

// allowLists open the commands whose flags do not determine their access.
func allowLists() map[command.Access][]string {
	return map[command.Access][]string{
		command.AccessInspect: {
			"acl|dryrun", "acl|getuser", "acl|list", "acl|users", "client|list", "client|no-evict",
			"cluster|replicas", "cluster|slaves", "config|get", "lastsave", "latency|doctor",
			"latency|histogram", "latency|history", "latency|latest", "module|list", "slowlog|get",
			"slowlog|len", "commandlog|get", "commandlog|len", "hotkeys|get",
		},
		command.AccessLibrary: {"function|delete", "function|load"},
		command.AccessWrite: {
			"publish", "spublish",
			"ft.create", "ft.alter", "ft.aliasadd", "ft.aliasupdate", "ft.aliasdel", "ft.dropindex", "ft.drop",
		},
		command.AccessRun: {
			"eval", "evalsha", "exec", "fcall", "script|load", "vega|as", "vega|commit", "vega|exec",
		},
		command.AccessRead: {
			"asking", "auth", "echo", "hello", "ping", "quit", "readonly", "readwrite", "reset", "select",
			"info", "role", "time", "wait", "waitaof", "memory|doctor", "memory|stats",
			"discard", "multi", "unwatch", "watch",
			"psubscribe", "punsubscribe", "ssubscribe", "subscribe", "sunsubscribe", "unsubscribe",
			"acl|cat", "acl|genpass", "acl|whoami",
			"client|caching", "client|getname", "client|getredir", "client|id", "client|info",
			"client|no-touch", "client|reply", "client|setinfo", "client|setname", "client|tracking",
			"client|trackinginfo", "client|capa", "client|import-source",
			"cluster|countkeysinslot", "cluster|getkeysinslot", "cluster|info", "cluster|keyslot",
			"cluster|links", "cluster|myid", "cluster|myshardid", "cluster|nodes", "cluster|shards",
			"cluster|slots", "cluster|slot-stats",
			"command|count", "command|docs", "command|getkeys", "command|getkeysandflags", "command|info",
			"command|list",
			"function|dump", "function|list", "function|stats",
			"pubsub|channels", "pubsub|numpat", "pubsub|numsub", "pubsub|shardchannels",
			"pubsub|shardnumsub",
			"script|debug", "script|exists", "script|show",
			"sentinel|ckquorum", "sentinel|get-master-addr-by-name", "sentinel|master", "sentinel|masters",
			"sentinel|myid", "sentinel|replicas", "sentinel|sentinels", "sentinel|slaves",
			"vega|consistency", "vega|info", "vega|trace",
		},
	}
}
