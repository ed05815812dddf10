package parse

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// NumberedKeys returns the keys that follow their number, which is args[at], and the arguments
// after them. Example: LMPOP 2 a b LEFT. At least one argument must follow.
func NumberedKeys(args [][]byte, at int) (keys, rest [][]byte, err *resp.Error) {
	n, ok := resp.ParseInt(args[at])
	if args = args[at+1:]; !ok || n < 1 {
		return nil, nil, ErrNumKeys
	}
	if n >= int64(len(args)) {
		return nil, nil, command.ErrSyntax
	}
	return args[:n], args[n:], nil
}

// FindNumberedKeys is Spec.FindKeys for keys that follow their number, which is args[at]. before
// are the places of other keys. An argument must follow the number. If the number is wrong, that
// argument counts as a key: each command with keys has at least one.
func FindNumberedKeys(at int, before ...int) func(args [][]byte) []int {
	return func(args [][]byte) []int {
		n, _ := resp.ParseInt(args[at])
		n = max(1, min(n, int64(len(args)-at-1)))
		found := make([]int, 0, len(before)+int(n))
		found = append(found, before...)
		for i := range int(n) {
			found = append(found, at+1+i)
		}
		return found
	}
}

// PopCount reads the COUNT of LMPOP and ZMPOP, which is 1 if it is not there.
func PopCount(options [][]byte) (count int64, err *resp.Error) {
	if len(options) == 0 {
		return 1, nil
	}
	if len(options) < 2 || !resp.EqualFold(options[0], "count") {
		return 0, command.ErrSyntax
	}
	count, ok := resp.ParseInt(options[1])
	switch {
	case !ok || count < 1:
		return 0, errCount
	case len(options) > 2:
		return 0, command.ErrSyntax
	}
	return count, nil
}
