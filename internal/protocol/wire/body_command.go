package wire

import (
	"math"
	"slices"
)

// The body of COMMAND is a u8 RESP version, a u32 count and that many arguments, each a u32 length and its
// bytes. The first argument is the command's name. To write it: start := len(dst); dst = BeginCommand(dst,
// version); append arguments; FinishCommand(dst, start, n).

// maxCommandArgs is the maximum number of arguments of a command, including its name. RESP has the same
// limit.
const maxCommandArgs = 1 << 20

const commandHeader = 1 + 4

// BeginCommand appends the RESP version (2 or 3) of the reply, and a count of 0, which FinishCommand
// replaces.
func BeginCommand(dst []byte, respVersion uint8) []byte {
	return append(dst, respVersion, 0, 0, 0, 0)
}

// FinishCommand writes the count of the command that starts at dst[start:].
func FinishCommand(dst []byte, start, args int) { le.PutUint32(dst[start+1:], uint32(args)) }

// CommandArgs iterates over the arguments of a COMMAND.
type CommandArgs struct {
	RESPVersion uint8 // 2 or 3
	list
}

// Decode starts the iteration over the body of a COMMAND.
func (c *CommandArgs) Decode(body []byte) error {
	*c = CommandArgs{}
	if len(body) < commandHeader {
		return ErrTruncated
	}
	if body[0] != 2 && body[0] != 3 {
		return ErrRESPVersion
	}
	c.RESPVersion = body[0]
	err := c.begin(body[1:], 4, maxCommandArgs)
	if err == ErrBatchTooLarge || (err == nil && c.Len() == 0) {
		return ErrNoCommand
	}
	return err
}

// Next returns the next argument, as a view. ok is false after the last argument and after an error. The
// caller checks the length of arguments, because the limit depends on the command.
func (c *CommandArgs) Next() (arg []byte, ok bool, err error) { return c.nextBytes(math.MaxUint32) }

// AppendAll appends the remaining arguments to args.
func (c *CommandArgs) AppendAll(args [][]byte) ([][]byte, error) {
	args = slices.Grow(args, c.Len())
	for {
		arg, ok, err := c.Next()
		if !ok {
			return args, err
		}
		args = append(args, arg)
	}
}

// AppendCommand appends a whole body.
func AppendCommand[B Bytes](dst []byte, respVersion uint8, args []B) []byte {
	dst = le.AppendUint32(append(dst, respVersion), uint32(len(args)))
	for _, arg := range args {
		dst = AppendSized(dst, arg)
	}
	return dst
}
