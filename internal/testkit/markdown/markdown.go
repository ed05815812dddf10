package markdown

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// A Block is a fenced code block, along with the nearest heading above it.
type Block struct {
	Heading  string
	Line     int // line number of the first line of code
	Language string
	Lines    []string
}

// fence matches a line that opens or closes a code block, and captures its indentation and
// language.
var fence = regexp.MustCompile("^( *)```(\\w*)$")

// Read returns the code blocks in the Markdown file at path.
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
			// Line numbers start at 1, and the code starts on the line after the fence.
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
		t.Fatalf("%s:%d: code block is missing its closing fence", path, open.Line)
	}
	return blocks
}

// A Command is a shell command together with the output that the page shows for it.
type Command struct {
	Text   string
	Output []string
	// Compared reports whether the real output should be compared with Output, even if Output is
	// empty.
	Compared bool
}

// Commands returns the commands in b. A console block yields one command for each "$ " prompt,
// while an sh block yields the whole script as a single command.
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
