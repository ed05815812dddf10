// Package redo gives the records of package changelog their meaning: it applies them to a table, or
// converts them to commands. It is separate because the client must not depend on tables and commands.
package redo
