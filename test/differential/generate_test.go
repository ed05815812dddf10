//go:build redis

package differential

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// This file generates the random command sequences that the tests send to both VegaDB and Redis.
// The commands are drawn from the grammar in testdata/commands.txt (see grammar_test.go).

// A step is one command in a sequence.
type step struct {
	wrapper []string // optional prefix, such as an EVAL that executes the command
	args    []string
	mode    string // comparison mode; see the function same
}

func (s step) words() []string { return slices.Concat(s.wrapper, s.args) }

func (s step) String() string {
	words := s.words()
	for i, a := range words {
		if a == "" || strings.ContainsAny(a, " '") || strconv.Quote(a) != `"`+a+`"` {
			words[i] = strconv.Quote(a)
		}
	}
	return strings.Join(words, " ")
}

// sequence generates the command sequence for a seed. Most commands come from one section of the
// grammar, so that they operate on the same keys. If section is empty, a random one is used. Some
// commands are wrapped in a script, and some are grouped into transactions.
func (g *grammar) sequence(seed uint64, section string) []step {
	r := rand.New(rand.NewPCG(seed, 0))
	// Draw the random section even if it is not needed, so that the choice does not shift the later
	// random numbers.
	if randomSection := g.forms[r.IntN(len(g.forms))].section; section == "" {
		section = randomSection
	}
	sectionForms := slices.DeleteFunc(slices.Clone(g.forms), func(f form) bool { return f.section != section })
	var steps []step
	inMulti := false
	for range 2 + r.IntN(40) {
		forms := sectionForms
		if r.IntN(4) == 0 {
			forms = g.forms
		}
		s := g.command(r, forms[r.IntN(len(forms))])
		if r.IntN(20) == 0 && s.mode != "fixed" {
			s.wrapper = []string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}
		}
		if r.IntN(12) == 0 {
			word := "MULTI"
			if inMulti {
				// Usually commit the transaction, but sometimes discard it or send an invalid
				// nested MULTI.
				word = []string{"EXEC", "EXEC", "EXEC", "EXEC", "DISCARD", "MULTI"}[r.IntN(6)]
			}
			inMulti = word == "MULTI"
			steps = append(steps, step{args: []string{word}})
		}
		steps = append(steps, s)
	}
	if inMulti {
		steps = append(steps, step{args: []string{"EXEC"}})
	}
	return steps
}

// command generates a command from a form. It occasionally mutates the arguments, because error
// replies must match Redis too. SPOP is never mutated, since it would remove a random member if it
// lost its count.
func (g *grammar) command(r *rand.Rand, f form) step {
	args := g.expand(r, strings.Split(f.name, "|"), f.parts)
	if n := len(args); n > 1 && f.mode != "fixed" && f.name != "SPOP" && r.IntN(25) == 0 {
		// With mutated arguments, a command such as SRANDMEMBER may return a random subset, so only
		// the shape of its reply can be compared.
		if strings.Contains(f.name, "RAND") {
			f.mode = "shape"
		}
		// Delete, duplicate, lowercase or replace one argument, but never the command name.
		i := 1 + r.IntN(n-1)
		switch r.IntN(4) {
		case 0:
			args = slices.Delete(args, i, i+1)
		case 1:
			args = slices.Insert(args, i, args[i])
		case 2:
			args[i] = strings.ToLower(args[i])
		case 3:
			args[i] = []string{"", "abc", "-1", "0", "1.5", "$"}[r.IntN(6)]
		}
	}
	return step{args: args, mode: f.mode}
}
