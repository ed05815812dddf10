package clientcmd

import (
	"github.com/prakashpandey/vegadb/internal/cluster/status"
)

// style colors text with ANSI escape sequences. If on is false, it returns text unchanged.
type style struct{ on bool }

func (a *app) outStyle() style { return style{a.OutTerminal && !a.noColor} }
func (a *app) errStyle() style { return style{a.ErrTerminal && !a.noColor} }

func (s style) paint(code, text string) string {
	if !s.on || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}

func (s style) red(text string) string    { return s.paint("31", text) }
func (s style) green(text string) string  { return s.paint("32", text) }
func (s style) yellow(text string) string { return s.paint("33", text) }
func (s style) cyan(text string) string   { return s.paint("36", text) }
func (s style) dim(text string) string    { return s.paint("2", text) }
func (s style) bold(text string) string   { return s.paint("1", text) }

// countOf formats a number with a correctly pluralized noun, such as "3 nodes".
func countOf[N status.Integer](n N, noun string) string { return status.CountOf(n, noun) }
