package builtin

import (
	"github.com/prakashpandey/vegadb/internal/command"
)

// searchCommands returns the FT.* commands, which operate on a search index instead of on keys.
// These commands never appear in the log themselves. Changes to index definitions are replicated as
// ordinary writes; see package definitions.
//
// The specs are only metadata; package engine executes the commands, and recognizes them by Tag.
// The trait UsesDefinitions marks a command that reads or changes index definitions, and
// QueriesIndex one that reads an index. Like names an earlier command from which unset fields,
// except Access and Tag, are copied. Introduced is the cluster version, a feature level that all
// nodes must support, from which the command is available.
func searchCommands() []*command.Spec {
	const (
		perIndex = "O(N), where N is the total size of all index definitions"
		perMatch = "O(N), where N is the number of matching documents"
	)
	specs := []*command.Spec{
		{
			Name: "ft.create", Flags: command.GrowingWrite, Complexity: perIndex,
			Syntax: "index argument...",
			Summary: "Creates an index over hashes or JSON documents. The arguments are the index options, " +
				"followed by SCHEMA and the fields.",
			Handling: command.Handling{
				Access: command.AccessWrite, Traits: command.UsesDefinitions | command.Setup,
				Tag: command.TagFTCreate,
			},
		},
		{
			Name: "ft.alter", Like: "ft.create",
			Syntax:   "index SCHEMA ADD field...",
			Summary:  "Adds fields to an index.",
			Handling: command.Handling{Access: command.AccessWrite},
		},
		{
			Name: "ft.aliasadd", Like: "ft.create",
			Syntax:   "alias index",
			Summary:  "Adds an alias for an index.",
			Handling: command.Handling{Access: command.AccessWrite},
		},
		{
			Name: "ft.aliasupdate", Like: "ft.aliasadd",
			Summary:  "Points an alias at an index, removing the alias from any other index.",
			Handling: command.Handling{Access: command.AccessWrite},
		},
		{
			Name: "ft.aliasdel", Flags: command.FlagWrite, Complexity: perIndex,
			Syntax:   "alias",
			Summary:  "Removes an alias.",
			Handling: command.Handling{Access: command.AccessWrite, Traits: command.UsesDefinitions},
		},
		{
			Name: "ft.dropindex", Flags: command.FlagWrite, Categories: "dangerous",
			Complexity: "O(N) with DD, where N is the number of documents",
			Syntax:     "index [DD]",
			Summary:    "Removes an index. With DD, also deletes the indexed documents first.",
			Handling: command.Handling{
				Access: command.AccessWrite, Traits: command.UsesDefinitions,
				Tag: command.TagFTDropIndex,
			},
		},
		{
			Name: "ft.drop", Like: "ft.dropindex",
			Complexity: "O(N) without KEEPDOCS, where N is the number of documents",
			Syntax:     "index [KEEPDOCS]",
			Summary:    "An older form of FT.DROPINDEX that deletes the documents unless KEEPDOCS is given.",
			Handling:   command.Handling{Access: command.AccessWrite, Tag: command.TagFTDrop},
		},
		{
			Name: "ft._list", Flags: command.FlagReadOnly, Categories: "admin -read", Complexity: perIndex,
			Summary:  "Returns the names of the indexes that the user may search.",
			Handling: command.Handling{Traits: command.UsesDefinitions, Tag: command.TagFTList},
		},
		{
			Name: "ft.info", Flags: command.FlagReadOnly, Complexity: "O(N), where N is the number of fields",
			Syntax: "index", Tips: tipsNondeterministic,
			Summary:  "Returns the definition, size and indexing progress of an index.",
			Handling: command.Handling{Traits: command.QueriesIndex, Tag: command.TagFTInfo},
		},
		{
			Name: "ft.search", Flags: command.FlagReadOnly, Complexity: perMatch,
			Syntax:   "index query [option...]",
			Summary:  "Returns the documents that match a query.",
			Handling: command.Handling{Traits: command.QueriesIndex, Tag: command.TagFTSearch},
		},
		{
			Name: "ft.aggregate", Like: "ft.search",
			Summary:  "Groups, transforms and sorts the documents that match a query.",
			Handling: command.Handling{Tag: command.TagFTAggregate},
		},
		{
			Name: "ft.hybrid", Like: "ft.search",
			Syntax:   "index SEARCH query VSIM field vector [option...]",
			Summary:  "Ranks documents by combining a text query with vector similarity.",
			Handling: command.Handling{Tag: command.TagFTHybrid},
		},
		{
			Name: "ft.tagvals", Like: "ft.search", Complexity: "O(N), where N is the number of tags in all documents",
			Syntax:   "index field",
			Summary:  "Returns the distinct values of a TAG field.",
			Handling: command.Handling{Tag: command.TagFTTagValues},
		},
		{
			Name: "ft.cursor", Flags: command.FlagReadOnly, Complexity: "O(N), where N is the number " +
				"of rows returned",
			Syntax:   "action:(READ | DEL) index cursor:integer [COUNT count:integer]",
			Summary:  "Reads the next rows from a cursor created by FT.AGGREGATE WITHCURSOR, or deletes the cursor.",
			Handling: command.Handling{Traits: command.QueriesIndex, Tag: command.TagFTCursor},
		},
	}
	// Fill in the fields that all search commands share. None is allowed in a transaction
	// (RoleRejected). A script may call only the commands that describe indexes.
	for _, s := range specs {
		s.Kind = command.KindEngine
		s.Scope = command.ScopeCluster
		s.Role = command.RoleRejected
		s.Since = "8.0.0"
		// A spec that sets Like inherits its flags, but only if it has no flags of its own.
		if s.Like == "" && s.Tag != command.TagFTList && s.Tag != command.TagFTInfo {
			s.Flags |= command.FlagNoScript
		}
	}
	return command.InGroup("search", specs)
}
