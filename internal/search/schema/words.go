package schema

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"

	"github.com/prakashpandey/vegadb/internal/base/panics"
)

// This file defines how text is split into words, lowercased and stemmed. Documents and queries
// must be processed in the same way, or their words would not match.

const defaultStopWords = "a an and are as at be but by for if in into is it no not of on or such " +
	"that the their then there these they this to was will with"

// IsStopWord reports whether word, which must be lowercase, is too common to be indexed.
func (s *Schema) IsStopWord(word []byte) bool { return s.stopWords[string(word)] }

// IsWordByte reports whether c can be part of a word. Words consist of letters, digits, underscores
// and any non-ASCII bytes.
//
// Setting bit 0x20 lowercases an ASCII letter. Byte subtraction wraps around, so a single
// comparison checks both ends of a range.
func IsWordByte(c byte) bool { return c|0x20-'a' < 26 || c-'0' < 10 || c == '_' || c >= utf8.RuneSelf }

// Words returns an iterator over the lowercased words of text, including stop words. A backslash
// makes the next character part of the word, so `Foo-bar` is two words but `foo\-bar` is one. The
// yielded slice is reused, and is valid only until the next iteration.
func Words(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		word := make([]byte, 0, 32)
		for i := 0; i < len(text); i++ {
			word = word[:0]
			start := i
			for ; i < len(text) && (IsWordByte(text[i]) || text[i] == '\\'); i++ {
				// Omit the backslash, and step over the character that it escapes.
				if text[i] == '\\' {
					word = AppendFolded(word, text[start:i])
					start = i + 1
					i = min(i+1, len(text)-1)
				}
			}
			word = AppendFolded(word, text[start:i])
			if len(word) > 0 && !yield(word) {
				return
			}
		}
	}
}

// Fold converts text to lowercase. Bytes that are not valid UTF-8 are left unchanged.
func Fold(text string) string { return string(AppendFolded(nil, []byte(text))) }

// AppendFolded is like Fold, but appends the result to dst.
func AppendFolded(dst, text []byte) []byte {
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c >= utf8.RuneSelf {
			if r, size := utf8.DecodeRune(text[i:]); size > 1 {
				dst = utf8.AppendRune(dst, unicode.ToLower(r))
				i += size - 1
				continue
			}
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}

// A Stemmer implements the Snowball stemming algorithm for one language.
type Stemmer func(*snowballstem.Env) bool

// stemmers must not be modified. The library's rules predate Snowball 2.0, so keepingNumbers and
// stemRussian add the corrections of that release that matter most.
var stemmers = map[string]Stemmer{
	"arabic":     arabic.Stem,
	"danish":     keepingNumbers(danish.Stem),
	"dutch":      dutch.Stem,
	"english":    english.Stem,
	"finnish":    keepingNumbers(finnish.Stem),
	"french":     french.Stem,
	"german":     german.Stem,
	"hungarian":  hungarian.Stem,
	"irish":      irish.Stem,
	"italian":    italian.Stem,
	"norwegian":  norwegian.Stem,
	"portuguese": portuguese.Stem,
	"romanian":   romanian.Stem,
	"russian":    stemRussian,
	"spanish":    spanish.Stem,
	"swedish":    swedish.Stem,
	"tamil":      tamil.Stem,
	"turkish":    turkish.Stem,
}

// stemRussian treats ё as е, because writers use the two letters interchangeably.
func stemRussian(env *snowballstem.Env) bool {
	env.SetCurrent(strings.ReplaceAll(env.Current(), "ё", "е"))
	return russian.Stem(env)
}

// keepingNumbers corrects a stemmer that shortens a double consonant at the end of a word, and takes
// digits for consonants. Such a stemmer would turn 2000 into 200. The correction hides the repetition
// behind an uppercase letter, which cannot occur in a folded word.
func keepingNumbers(stem Stemmer) Stemmer {
	const separator = "X"
	return func(env *snowballstem.Env) bool {
		var word strings.Builder
		previous := rune(-1)
		for _, r := range env.Current() {
			if r == previous && !unicode.IsLetter(r) {
				word.WriteString(separator)
			}
			word.WriteRune(r)
			previous = r
		}
		env.SetCurrent(word.String())
		ok := stem(env)
		env.SetCurrent(strings.ReplaceAll(env.Current(), separator, ""))
		return ok
	}
}

// StemmerOf returns the stemmer for a language such as "english".
func StemmerOf(language string) (Stemmer, error) {
	if stemmer := stemmers[strings.ToLower(language)]; stemmer != nil {
		return stemmer, nil
	}
	return nil, Unsupported("the language `" + language + "`")
}

// maxStemmedBytes is the length of the longest word that is stemmed. It bounds the stemmer's
// running time and is longer than any real word.
const maxStemmedBytes = 128

// Stem returns the stem of a lowercase word. For example, the stem of "running" is "run".
func (s Stemmer) Stem(word string) (stem string) {
	if len(word) > maxStemmedBytes || !utf8.ValidString(word) {
		return word
	}
	// If the stemmer fails, it does so for both documents and queries, so the word still matches itself.
	defer panics.Catch(func(error) { stem = word })
	env := snowballstem.NewEnv(word)
	s(env)
	return env.Current()
}
