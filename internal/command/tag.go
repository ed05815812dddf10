package command

// Tag identifies a command that another package handles specially. Such code must compare tags
// rather than names, because names are ambiguous: "reset" is the name of both RESET and SLOWLOG
// RESET. Most commands have no tag. For a rule that could apply to several commands, add a trait to
// Traits instead.
type Tag uint8

// These are the possible values of Tag.
const (
	TagHelp Tag = iota + 1 // the HELP subcommand of any container

	// Commands that take keys.
	TagGet
	TagSet
	TagMove
	TagMigrate
	TagXRead
	TagTouch
	TagIdleTime
	TagXInfo // the XINFO container, not its subcommands

	// Commands that operate on a whole database or slot.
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

	// Connection commands.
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

	// Server commands.
	TagTime
	TagCommand
	TagShutdown
	TagConfigSet
	TagACLSetUser
	TagACLDelUser
	TagFunctionRestore
	TagFunctionStats

	// Search commands.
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

	// Commands that are specific to VegaDB.
	TagVegaCommit
	TagVegaReplay
	TagVegaVersion
)
