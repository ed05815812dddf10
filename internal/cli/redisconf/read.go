package redisconf

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// This file parses Redis configuration files into Lines, one per directive, and provides the
// helpers with which the conversion looks directives up.

// These limits bound the input. They also stop the recursion if a file includes itself.
const (
	maxDepth = 16
	MaxBytes = 16 << 20 // total size of all files
)

// load returns the text of a file, counting its size against MaxBytes.
func (c *converter) load(path string) ([]byte, error) {
	data, err := c.opts.ReadFile(path)
	// The extra byte makes empty files count toward the limit too.
	c.bytesRead += len(data) + 1
	if err != nil {
		return nil, err
	}
	if c.bytesRead > MaxBytes {
		return nil, fmt.Errorf("%s: the configuration files exceed %d MiB in total", path, MaxBytes>>20)
	}
	text := textfile.Decode(data)
	if err := textfile.CheckLines(string(text)); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// read adds the lines of a configuration file and of the files that it includes.
func (c *converter) read(path string, depth int) error {
	data, err := c.load(path)
	if err != nil {
		return err
	}
	for i, text := range bytes.Split(data, []byte("\n")) {
		text = bytes.TrimSpace(text)
		if len(text) == 0 || text[0] == '#' {
			continue
		}
		line := &Line{File: path, Number: i + 1}
		if !line.setWords(text) {
			return fmt.Errorf("%s:%d: a quote is not closed", path, i+1)
		}
		if err := c.add(line, depth); err != nil {
			return err
		}
	}
	return nil
}

// add appends a line. For an include directive, it also appends the lines of the included files.
func (c *converter) add(line *Line, depth int) error {
	c.Lines = append(c.Lines, line)
	switch line.Name {
	case "dir":
		// Redis changes its working directory immediately, so later paths are relative to the new
		// directory.
		c.Dir = c.resolvePath(c.value(line))
	case "include":
		return c.include(line, depth)
	}
	return nil
}

// include reads the files named by an include directive. As in Redis, it is not an error if a
// pattern matches no files.
func (c *converter) include(line *Line, depth int) (err error) {
	if depth == maxDepth {
		return fmt.Errorf("%s: includes are nested more than %d levels deep", line.location(), maxDepth)
	}
	paths := []string{c.resolvePath(c.value(line))}
	if strings.ContainsAny(paths[0], "*?[") {
		paths, err = c.opts.Glob(paths[0])
		if err != nil {
			return fmt.Errorf("%s: %w", line.location(), err)
		}
	}
	line.setVerdict(Taken, "files read: %d", len(paths))
	for _, path := range paths {
		if err := c.read(path, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// resolvePath resolves a path as Redis would, relative to the most recent "dir" directive.
func (c *converter) resolvePath(path string) string {
	// On Windows, IsAbs also requires a drive letter.
	if path == "" || filepath.IsAbs(path) || os.IsPathSeparator(path[0]) {
		return path
	}
	return filepath.Join(c.Dir, path)
}

// value returns the line's single argument. Any other number of arguments fails the conversion,
// just as it would prevent Redis from starting.
func (c *converter) value(line *Line) string {
	if len(line.args) != 1 {
		c.fail(line, "needs one value")
		return ""
	}
	return line.args[0]
}

// last returns the last line for a directive, which is the one that takes effect, or nil if there
// is none. It marks earlier lines as replaced.
func (c *converter) last(name string) (last *Line) {
	for _, line := range c.all(name) {
		if last != nil {
			last.setVerdict(NotNeeded, "%s:%d replaces it", line.File, line.Number)
		}
		last = line
	}
	return last
}

// all returns every line for a directive, in order.
func (c *converter) all(name string) (lines []*Line) {
	for _, line := range c.Lines {
		if line.Name == name {
			lines = append(lines, line)
		}
	}
	return lines
}

// stringValue returns the line and value of a directive. If the directive is absent, it returns nil
// and fallback, which should be Redis's default.
func (c *converter) stringValue(name, fallback string) (*Line, string) {
	line := c.last(name)
	if line == nil {
		return nil, fallback
	}
	return line, c.value(line)
}

// boolValue is like stringValue, for a directive whose value is "yes" or "no".
func (c *converter) boolValue(name, fallback string) (*Line, bool) {
	line, value := c.stringValue(name, fallback)
	yes := strings.EqualFold(value, "yes")
	if !yes && !strings.EqualFold(value, "no") {
		c.fail(line, "needs yes or no")
	}
	return line, yes
}
