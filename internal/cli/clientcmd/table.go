package clientcmd

import (
	"strings"
	"unicode/utf8"
)

// column is one column of a table.
type column struct {
	head string
	left bool // align left, for text; numbers are aligned right
	// If the table is too wide, the cells are shortened, but not below least characters. 0: never.
	least int
}

// cell is a text with its colour. The colour does not count for the width.
type cell struct {
	text  string
	paint func(style, string) string // nil: no colour
}

func plainCells(texts ...string) []cell {
	cells := make([]cell, len(texts))
	for i, text := range texts {
		cells[i].text = text
	}
	return cells
}

// tableGap is the space before each column.
const tableGap = 2

// table prints the header and rows. No line is longer than width, if the flexible columns allow it.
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
	blanks := 0 // print spaces only before more text, not at the end of a line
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

// fit narrows the widest flexible column until the table fits or no column can be narrowed.
func fit(columns []column, widths []int, width int) {
	total := 0
	for _, w := range widths {
		total += w + tableGap
	}
	for ; total > width; total-- {
		widest := -1
		for i := range columns {
			canShrink := columns[i].least > 0 && widths[i] > columns[i].least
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

// flexible returns a column of text that a narrow terminal shortens, down to least characters.
func flexible(head string, least int) column {
	return column{head: head, left: true, least: least}
}
