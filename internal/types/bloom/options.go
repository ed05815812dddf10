package bloom

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// These limits match Redis.
const (
	maxErrorRate = 0.25 // higher rates are clamped to this value
	maxCapacity  = 1 << 30
	maxExpansion = 32768
)

// Errors whose texts match Redis.
var (
	errNotFound = resp.Err("not found")
	errExists   = resp.Err("item exists")
	errFull     = resp.Err("non scaling filter is full")
	errBadData  = resp.Err("received bad data")
)

// Errors for limits that are specific to VegaDB.
var (
	errTooLarge      = command.ErrFilterTooLarge
	errRateExhausted = resp.Err("the filter cannot get a layer with a lower error rate")
)

// redisError builds an error from a Redis message that starts with an ordinary word rather than an
// error code. The first word takes the place of the code.
func redisError(text string) *resp.Error {
	code, rest, _ := strings.Cut(text, " ")
	return resp.NewError(code, rest)
}

// settings holds the parameters for creating a filter. When a filter reaches its capacity, it gains
// a new layer that is expansion times as large as the previous one, unless nonScaling is set or
// expansion is 0.
type settings struct {
	errorRate  float64
	capacity   int64
	expansion  int64
	nonScaling bool
}

func defaultSettings() settings {
	return settings{errorRate: rdb.BloomErrorRate, capacity: rdb.BloomCapacity, expansion: rdb.BloomExpansion}
}

// header returns the header for a new filter that has no layers yet.
func (s *settings) header() header {
	h := header{options: optionExactSize | optionHash64, expansion: uint32(s.expansion)}
	if s.nonScaling || s.expansion == 0 {
		h.options |= optionNonScaling
	}
	return h
}

// firstLayer returns the descriptor of a new filter's first layer. If the filter can scale, the
// layer uses only half of the requested error rate, leaving the other half for later layers.
func (s *settings) firstLayer() (descriptor, *resp.Error) {
	errorRate := min(s.errorRate, maxErrorRate)
	if s.header().scales() {
		errorRate *= tighteningRatio
	}
	return newDescriptor(uint64(s.capacity), errorRate)
}

func validRate(rate float64) bool { return rate > 0 && rate < 1 }
func validCapacity(n int64) bool  { return n >= 1 && n <= maxCapacity }
func validExpansion(n int64) bool { return n >= 0 && n <= maxExpansion }

// parseReserve parses BF.RESERVE key rate capacity [EXPANSION n] [NONSCALING]. Like Redis, it
// ignores unknown options.
func parseReserve(args [][]byte) (s settings, err *resp.Error) {
	// Seven arguments cover the command name, key, rate, capacity and both options.
	if len(args) > 7 {
		return s, parse.ErrArity("bf.reserve")
	}
	rate, rateOK := resp.ParseDouble(args[2])
	capacity, capacityOK := resp.ParseInt(args[3])
	switch {
	case !rateOK:
		return s, resp.Err("bad error rate")
	case !validRate(rate):
		return s, resp.Err("error rate must be in the range (0.000000, 1.000000)")
	case !capacityOK:
		return s, resp.Err("bad capacity")
	case !validCapacity(capacity):
		return s, resp.Errf("capacity must be in the range [1, %d]", maxCapacity)
	}
	options := args[4:]

	s = settings{errorRate: rate, capacity: capacity, expansion: rdb.BloomExpansion}
	s.nonScaling = parse.Contains(options, "nonscaling")
	at := parse.Index(options, "expansion")
	if at < 0 {
		return s, nil
	}
	if at+1 == len(options) {
		return s, resp.Err("no expansion")
	}
	expansion, ok := resp.ParseInt(options[at+1])
	switch {
	case !ok:
		return s, resp.Err("bad expansion")
	case expansion != 0 && s.nonScaling:
		return s, redisError("Nonscaling filters cannot expand")
	case !validExpansion(expansion):
		return s, resp.Errf("expansion must be in the range [0, %d]", maxExpansion)
	}
	s.expansion = expansion
	return s, nil
}

// insertion is a parsed BF.ADD, BF.MADD or BF.INSERT command.
type insertion struct {
	settings // used only if the key does not exist
	noCreate bool
	items    [][]byte
}

// parseAdd parses BF.ADD and BF.MADD.
func parseAdd(args [][]byte) (insertion, *resp.Error) {
	return insertion{settings: defaultSettings(), items: args[2:]}, nil
}

// parseInsert parses BF.INSERT key [option...] ITEMS item...
func parseInsert(args [][]byte) (in insertion, err *resp.Error) {
	in.settings = defaultSettings()
	for args = args[2:]; len(args) > 1; {
		used, err := in.parseOption(args[0], args[1])
		if err != nil {
			return in, err
		}
		if used == 0 {
			in.items = args[1:]
			return in, nil
		}
		args = args[used:]
	}
	// The ITEMS list is missing or empty. An unknown last word takes precedence over the arity
	// error.
	if len(args) == 1 {
		if _, err := in.parseOption(args[0], nil); err == errUnknownOption {
			return in, err
		}
	}
	return in, parse.ErrArity("bf.insert")
}

var errUnknownOption = redisError("Unknown argument received")

// parseOption parses one BF.INSERT option and returns the number of arguments that it consumed. It
// returns 0 for ITEMS, which ends the options.
func (in *insertion) parseOption(word, value []byte) (used int, err *resp.Error) {
	var ok bool
	switch parse.Keyword(word) {
	case "items":
		return 0, nil
	case "nocreate":
		in.noCreate = true
		return 1, nil
	case "nonscaling":
		in.nonScaling = true
		return 1, nil
	case "error":
		in.errorRate, ok = resp.ParseDouble(value)
		if !ok || !validRate(in.errorRate) {
			return 0, redisError("Bad error rate")
		}
	case "capacity":
		in.capacity, ok = resp.ParseInt(value)
		if !ok || !validCapacity(in.capacity) {
			return 0, redisError("Bad capacity")
		}
	case "expansion":
		in.expansion, ok = resp.ParseInt(value)
		if !ok || !validExpansion(in.expansion) {
			return 0, redisError("Bad expansion")
		}
	default:
		return 0, errUnknownOption
	}
	return 2, nil
}
