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
			Access: command.AccessWrite, Traits: command.UsesDefinitions | command.Setup, Tag: command.TagFTCreate,
			Summary: "Creates an index over hashes or JSON documents. The arguments are the index options, " +
				"followed by SCHEMA and the fields.",
		},
		{
			Name: "ft.alter", Like: "ft.create",
			Syntax:  "index SCHEMA ADD field...",
			Access:  command.AccessWrite,
			Summary: "Adds fields to an index.",
		},
		{
			Name: "ft.aliasadd", Like: "ft.create",
			Syntax:  "alias index",
			Access:  command.AccessWrite,
			Summary: "Adds an alias for an index.",
		},
		{
			Name: "ft.aliasupdate", Like: "ft.aliasadd",
			Access:  command.AccessWrite,
			Summary: "Points an alias at an index, removing the alias from any other index.",
		},
		{
			Name: "ft.aliasdel", Flags: command.FlagWrite, Complexity: perIndex,
			Syntax: "alias",
			Access: command.AccessWrite, Traits: command.UsesDefinitions,
			Summary: "Removes an alias.",
		},
		{
			Name: "ft.dropindex", Flags: command.FlagWrite, Categories: "dangerous",
			Complexity: "O(N) with DD, where N is the number of documents",
			Syntax:     "index [DD]",
			Access:     command.AccessWrite, Traits: command.UsesDefinitions, Tag: command.TagFTDropIndex,
			Summary: "Removes an index. With DD, also deletes the indexed documents first.",
		},
		{
			Name: "ft.drop", Like: "ft.dropindex",
			Complexity: "O(N) without KEEPDOCS, where N is the number of documents",
			Syntax:     "index [KEEPDOCS]",
			Access:     command.AccessWrite, Tag: command.TagFTDrop,
			Summary: "An older form of FT.DROPINDEX that deletes the documents unless KEEPDOCS is given.",
		},
		{
			Name: "ft._list", Flags: command.FlagReadOnly, Categories: "admin -read", Complexity: perIndex,
			Traits: command.UsesDefinitions, Tag: command.TagFTList,
			Summary: "Returns the names of the indexes that the user may search.",
		},
		{
			Name: "ft.info", Flags: command.FlagReadOnly, Complexity: "O(N), where N is the number of fields",
			Syntax: "index", Tips: tipsNondeterministic,
			Traits: command.QueriesIndex, Tag: command.TagFTInfo,
			Summary: "Returns the definition, size and indexing progress of an index.",
		},
		{
			Name: "ft.search", Flags: command.FlagReadOnly, Complexity: perMatch,
			Syntax: "index query [option...]",
			Traits: command.QueriesIndex, Tag: command.TagFTSearch,
			Summary: "Returns the documents that match a query.",
		},
		{
			Name: "ft.aggregate", Like: "ft.search",
			Tag:     command.TagFTAggregate,
			Summary: "Groups, transforms and sorts the documents that match a query.",
		},
		{
			Name: "ft.hybrid", Like: "ft.search",
			Syntax:  "index SEARCH query VSIM field vector [option...]",
			Tag:     command.TagFTHybrid,
			Summary: "Ranks documents by combining a text query with vector similarity.",
		},
		{
			Name: "ft.tagvals", Like: "ft.search", Complexity: "O(N), where N is the number of tags in all documents",
			Syntax:  "index field",
			Tag:     command.TagFTTagValues,
			Summary: "Returns the distinct values of a TAG field.",
		},
		{
			Name: "ft.cursor", Flags: command.FlagReadOnly, Complexity: "O(N), where N is the number " +
				"of rows returned",
			Syntax: "action:(READ | DEL) index cursor:integer [COUNT count:integer]",
			Traits: command.QueriesIndex, Tag: command.TagFTCursor,
			Summary: "Reads the next rows from a cursor created by FT.AGGREGATE WITHCURSOR, or deletes the cursor.",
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
