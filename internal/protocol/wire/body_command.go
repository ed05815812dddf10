package wire

import (
	"math"
	"slices"
)

// A COMMAND request carries a Redis command. Its body consists of a u8 RESP version, a u32 argument
// count and the arguments, starting with the command name. Each argument is a u32 length followed
// by its bytes. To encode a body incrementally, record start := len(dst), call BeginCommand, append
// each argument with AppendSized, and then call FinishCommand(dst, start, n).

const commandHeader = 1 + 4

// BeginCommand appends the RESP version (2 or 3) that the reply should use, and a placeholder for
// the argument count, which FinishCommand fills in.
func BeginCommand(dst []byte, respVersion uint8) []byte {
	return append(dst, respVersion, 0, 0, 0, 0)
}

// FinishCommand fills in the argument count of the command that starts at dst[start:].
func FinishCommand(dst []byte, start, args int) { le.PutUint32(dst[start+1:], uint32(args)) }

// CommandArgs iterates over the arguments in a COMMAND request.
type CommandArgs struct {
	RESPVersion uint8 // 2 or 3
	list
}

// Decode prepares c to iterate over the body of a COMMAND request.
func (c *CommandArgs) Decode(body []byte) error {
	*c = CommandArgs{}
	if len(body) < commandHeader {
		return ErrTruncated
	}
	if body[0] != 2 && body[0] != 3 {
		return ErrRESPVersion
	}
	c.RESPVersion = body[0]
	// Each argument takes at least 4 bytes, for its length.
	err := c.begin(body[1:], 4, math.MaxUint32)
	if err == nil && c.Len() == 0 {
		return ErrNoCommand
	}
	return err
}

// Next returns the next argument, which aliases the body. ok is false when there are no more
// arguments or an error has occurred. The caller must check the argument's length, because the
// limit depends on the command.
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

// AppendCommand appends a complete COMMAND body to dst.
func AppendCommand[B Bytes](dst []byte, respVersion uint8, args []B) []byte {
	dst = le.AppendUint32(append(dst, respVersion), uint32(len(args)))
	for _, arg := range args {
		dst = AppendSized(dst, arg)
	}
	return dst
}
