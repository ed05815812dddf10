package markdown

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Block is a piece of code in a page.
type Block struct {
	Heading  string
	Line     int // of its first line in the page
	Language string
	Lines    []string
}

var fence = regexp.MustCompile("^( *)```(\\w*)$")

// Read returns the blocks of a Markdown file.
func Read(t testing.TB, path string) []Block {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []Block
	var open *Block
	heading := ""
	indent := ""
	for i, line := range strings.Split(string(text), "\n") {
		m := fence.FindStringSubmatch(line)
		switch {
		case m != nil && open == nil:
			indent = m[1]
			open = &Block{Heading: heading, Line: i + 2, Language: m[2]}
		case m != nil:
			blocks = append(blocks, *open)
			open = nil
		case open != nil:
			open.Lines = append(open.Lines, strings.TrimPrefix(line, indent))
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
	}
	if open != nil {
		t.Fatalf("%s:%d: the block has no end", path, open.Line)
	}
	return blocks
}

// Command is a command with the output that the page shows.
type Command struct {
	Text     string
	Output   []string
	Compared bool // the page shows what the command prints, even if that is nothing
}

// Commands returns the commands of a block: a console block has one after each "$ ", and an sh block is a script.
func (b *Block) Commands() []Command {
	if b.Language == "sh" {
		return []Command{{Text: strings.Join(b.Lines, "\n")}}
	}
	var all []Command
	for _, line := range b.Lines {
		if text, ok := strings.CutPrefix(line, "$ "); ok {
			all = append(all, Command{Text: text, Compared: true})
		} else if len(all) > 0 {
			last := &all[len(all)-1]
			last.Output = append(last.Output, line)
		}
	}
	return all
}
