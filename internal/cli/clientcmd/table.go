package clientcmd

import (
	"strings"
	"unicode/utf8"
)

// column describes one column of a table.
type column struct {
	head string
	left bool // left-aligned, for text; numbers are right-aligned
	// minWidth is the width to which the column's cells may be truncated if the table is too wide.
	// Zero means that they are never truncated.
	minWidth int
}

// cell is the text of one table cell, with its color. The color is kept separate so that escape
// sequences do not count toward the width.
type cell struct {
	text  string
	paint func(style, string) string // nil for no color
}

func plainCells(texts ...string) []cell {
	cells := make([]cell, len(texts))
	for i, text := range texts {
		cells[i].text = text
	}
	return cells
}

// tableGap is the number of spaces before each column.
const tableGap = 2

// table formats the header and rows. It truncates flexible columns, as far as they allow, to keep
// lines within l.width.
func (l layout) table(columns []column, rows [][]cell) string {
	widths := make([]int, len(columns))
	for i := range columns {
		widths[i] = utf8.RuneCountInString(columns[i].head)
		for _, row := range rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i].text))
		}
	}
	fit(columns, widths, l.width)
	var out strings.Builder
	heads := make([]cell, len(columns))
	for i := range columns {
		heads[i] = cell{columns[i].head, style.dim}
	}
	for _, row := range append([][]cell{heads}, rows...) {
		writeRow(&out, l.style, columns, widths, row)
	}
	return out.String()
}

func writeRow(out *strings.Builder, s style, columns []column, widths []int, row []cell) {
	blanks := 0 // pending spaces, deferred to avoid trailing whitespace
	for i, c := range row {
		text := shorten(c.text, widths[i])
		pad := widths[i] - utf8.RuneCountInString(text)
		blanks += tableGap
		if !columns[i].left {
			blanks += pad
		}
		if text != "" {
			out.WriteString(strings.Repeat(" ", blanks))
			blanks = 0
			if c.paint != nil {
				text = c.paint(s, text)
			}
			out.WriteString(text)
		}
		if columns[i].left {
			blanks += pad
		}
	}
	out.WriteByte('\n')
}

// fit repeatedly narrows the widest flexible column until the table fits within width or no column
// can shrink further.
func fit(columns []column, widths []int, width int) {
	total := 0
	for _, w := range widths {
		total += w + tableGap
	}
	for ; total > width; total-- {
		widest := -1
		for i := range columns {
			canShrink := columns[i].minWidth > 0 && widths[i] > columns[i].minWidth
			if canShrink && (widest < 0 || widths[i] > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			return
		}
		widths[widest]--
	}
}

func leftAligned(head string) column { return column{head: head, left: true} }

// flexible returns a text column that may be truncated to minWidth characters on a narrow terminal.
func flexible(head string, minWidth int) column {
	return column{head: head, left: true, minWidth: minWidth}
}
