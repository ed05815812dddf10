package command

// Tag identifies a command for which another package has code of its own. Such code compares tags and never names,
// because a name is ambiguous: "reset" is also that of SLOWLOG RESET. Most commands have no tag. If a rule can
// apply to several commands, add one of Traits instead.
type Tag uint8

// The tags.
const (
	TagHelp Tag = iota + 1 // the subcommand HELP of any container

	// Commands with keys
	TagGet
	TagSet
	TagMove
	TagMigrate
	TagXRead
	TagTouch
	TagIdleTime
	TagXInfo // the container

	// Commands about a whole database or slot
	TagKeys
	TagScan
	TagClusterScan
	TagRandomKey
	TagDBSize
	TagFlushDB
	TagFlushAll
	TagSwapDB
	TagSlotStats
	TagCountKeysInSlot
	TagGetKeysInSlot

	// The connection
	TagPing
	TagSelect
	TagMulti
	TagExec
	TagDiscard
	TagWatch
	TagUnwatch
	TagAuth
	TagHello
	TagReset
	TagSPublish
	TagPSubscribe
	TagMonitor
	TagClientCaching
	TagClientReply
	TagScriptLoad
	TagScriptExists

	// The server
	TagTime
	TagCommand
	TagShutdown
	TagConfigSet
	TagACLSetUser
	TagACLDelUser
	TagFunctionRestore
	TagFunctionStats

	// Search
	TagFTCreate
	TagFTDropIndex
	TagFTDrop
	TagFTList
	TagFTInfo
	TagFTSearch
	TagFTAggregate
	TagFTCursor
	TagFTHybrid
	TagFTTagValues

	// VegaDB's own
	TagVegaAs
	TagVegaCommit
	TagVegaReplay
	TagVegaVersion
)
