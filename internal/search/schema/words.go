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
)

const defaultStopWords = "a an and are as at be but by for if in into is it no not of on or such " +
	"that the their then there these they this to was will with"

// IsStopWord reports whether a word in lower case is too common to be indexed.
func (s *Schema) IsStopWord(word []byte) bool { return s.stopWords[string(word)] }

// IsWordByte reports whether c is part of a word: a letter, a digit, an underscore, or any byte
// outside ASCII.
func IsWordByte(c byte) bool { return c|0x20-'a' < 26 || c-'0' < 10 || c == '_' || c >= utf8.RuneSelf }

// Words yields the words of a text in lower case, including stop words. A backslash keeps the next
// character in the word: `Foo-bar` has two words, and `foo\-bar` has one. A word is valid until the
// next one.
func Words(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		word := make([]byte, 0, 32)
		for i := 0; i < len(text); i++ {
			word = word[:0]
			start := i
			for ; i < len(text) && (IsWordByte(text[i]) || text[i] == '\\'); i++ {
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

// Fold returns text in lower case. Bytes that are not valid UTF-8 stay as they are.
func Fold(text string) string { return string(AppendFolded(nil, []byte(text))) }

// AppendFolded appends what Fold returns.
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

// Stemmer is the Snowball algorithm of one language.
type Stemmer func(*snowballstem.Env) bool

var stemmers = map[string]Stemmer{
	"arabic":     arabic.Stem,
	"danish":     danish.Stem,
	"dutch":      dutch.Stem,
	"english":    english.Stem,
	"finnish":    finnish.Stem,
	"french":     french.Stem,
	"german":     german.Stem,
	"hungarian":  hungarian.Stem,
	"irish":      irish.Stem,
	"italian":    italian.Stem,
	"norwegian":  norwegian.Stem,
	"portuguese": portuguese.Stem,
	"romanian":   romanian.Stem,
	"russian":    russian.Stem,
	"spanish":    spanish.Stem,
	"swedish":    swedish.Stem,
	"tamil":      tamil.Stem,
	"turkish":    turkish.Stem,
}

// StemmerOf returns the stemmer of a language, such as "english".
func StemmerOf(language string) (Stemmer, error) {
	if stemmer := stemmers[strings.ToLower(language)]; stemmer != nil {
		return stemmer, nil
	}
	return nil, Unsupported("the language `" + language + "`")
}

// maxStemmedBytes is longer than any real word. It bounds the time that a stemmer takes.
const maxStemmedBytes = 128

// Stem returns the stem of a word in lower case: "run" for "running".
func (s Stemmer) Stem(word string) string {
	if len(word) > maxStemmedBytes || !utf8.ValidString(word) {
		return word
	}
	env := snowballstem.NewEnv(word)
	s(env)
	return env.Current()
}
