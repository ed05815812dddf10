package loader

import (
	"regexp"
	"strings"
)

// A spreadsheet evaluates a cell that begins with =, +, - or @, so a stored value could run as a
// formula on the reader's machine. A leading apostrophe prevents that. A cell that already has
// apostrophes before such a character receives one more, which makes the escaping reversible.

var negativeNumber = regexp.MustCompile(`^-\d+([.,]\d+)?([eE][-+]?\d+)?$`)

// needsEscape reports whether a dump writes an apostrophe before cell.
func needsEscape(cell string) bool {
	rest := strings.TrimLeft(cell, "' ")
	return rest != "" && strings.IndexByte("=+-@\t\r\n", rest[0]) >= 0 && !negativeNumber.MatchString(rest)
}

// unescapeFormula removes the apostrophe that a dump has added to cell, if any.
func unescapeFormula(cell string) string {
	if rest, found := strings.CutPrefix(cell, "'"); found && needsEscape(rest) {
		return rest
	}
	return cell
}
