package hotkeys

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// ParseStart parses the arguments that follow HOTKEYS START:
//
//	METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot...]
//
// The SLOTS option is accepted only if asCluster is true, which means that the client sees the
// server as a Redis Cluster.
func ParseStart(args [][]byte, asCluster bool) (Options, *resp.Error) {
	o := Options{Count: 10, Sample: 1}
	rest, err := parseMetrics(&o, args)
	for len(rest) > 0 && err == nil {
		rest, err = parseOption(&o, rest, asCluster)
	}
	return o, err
}

// parseMetrics parses "METRICS count [CPU] [NET]" into o and returns the remaining arguments.
func parseMetrics(o *Options, args [][]byte) (rest [][]byte, err *resp.Error) {
	if len(args) < 2 || !resp.EqualFold(args[0], "metrics") {
		return nil, resp.Err("METRICS parameter is required")
	}
	count, ok := resp.ParseInt(args[1])
	switch {
	case !ok || count < 1 || count > 2:
		return nil, resp.Err("METRICS count must be > 0 and <= 2")
	case int(count) > len(args)-2:
		return nil, resp.Err("METRICS count does not match number of metric types provided")
	}
	flags := map[string]*bool{"CPU": &o.CPU, "NET": &o.Net}
	for _, arg := range args[2 : 2+count] {
		name := strings.ToUpper(string(arg))
		switch metric := flags[name]; {
		case metric == nil: // ignored, as in Redis
		case *metric:
			return nil, resp.Errf("METRICS %s defined more than once!", name)
		default:
			*metric = true
		}
	}
	if !o.CPU && !o.Net {
		return nil, resp.Err("METRICS no valid metrics passed. Supported: CPU|NET")
	}
	return args[2+count:], nil
}

// parseOption parses the first option in args and returns the remaining arguments.
func parseOption(o *Options, args [][]byte, asCluster bool) (rest [][]byte, err *resp.Error) {
	const maxKeys, maxSeconds = 64, 1_000_000
	if len(args) < 2 {
		return nil, request.ErrSyntax
	}
	n, ok := resp.ParseInt(args[1])
	upTo := func(limit int64) bool { return ok && n >= 1 && n <= limit }
	rest = args[2:]
	switch strings.ToLower(string(args[0])) {
	case "count":
		if !upTo(maxKeys) {
			return nil, resp.Errf("COUNT must be between 1 and %d", maxKeys)
		}
		o.Count = int(n)
	case "duration":
		if !upTo(maxSeconds) {
			return nil, resp.Errf("DURATION must be between 1 and %d", maxSeconds)
		}
		o.Duration = time.Duration(n) * time.Second
	case "sample":
		if !upTo(math.MaxInt32) {
			return nil, resp.Err("SAMPLE ratio must be positive")
		}
		o.Sample = n
	case "slots":
		if !asCluster {
			return nil, resp.Err("SLOTS parameter cannot be used in non-cluster mode")
		}
		if !upTo(int64(min(len(rest), ring.Slots))) {
			return nil, resp.Err("SLOTS count does not match number of slot numbers provided")
		}
		o.Slots, err = parseSlots(rest[:n])
		rest = rest[n:]
	default:
		return nil, request.ErrSyntax
	}
	return rest, err
}

// parseSlots parses slot numbers and returns them in ascending order. Duplicates are an error.
func parseSlots(args [][]byte) (slots []uint16, err *resp.Error) {
	for _, arg := range args {
		slot, err := request.ParseSlot(arg)
		if err != nil {
			return nil, err
		}
		slots = append(slots, slot)
	}
	slices.Sort(slots)
	if len(slices.Compact(slots)) < len(args) {
		return nil, resp.Err("duplicate slot number")
	}
	return slots, nil
}

// WriteProfile writes the reply to HOTKEYS GET. Like Redis, it omits the fields of metrics that
// were not requested, and fields that would only duplicate a more general one.
func WriteProfile(w *resp.Writer, p *Profile) {
	var fields []any
	field := func(present bool, name string, value any) {
		if present {
			fields = append(fields, name, value)
		}
	}
	selected := p.Slots != nil
	sampled := selected && p.Sample > 1
	field(p.Active, "tracking-active", 1)
	field(!p.Active, "tracking-active", 0)
	field(true, "sample-ratio", p.Sample)
	field(true, "selected-slots", func() { writeSlotRanges(w, p.Slots) })
	field(sampled, "sampled-commands-selected-slots-us", p.Sampled.Time.Microseconds())
	field(selected, "all-commands-selected-slots-us", p.Selected.Time.Microseconds())
	field(true, "all-commands-all-slots-us", p.All.Time.Microseconds())
	field(sampled, "net-bytes-sampled-commands-selected-slots", p.Sampled.Bytes)
	field(selected, "net-bytes-all-commands-selected-slots", p.Selected.Bytes)
	field(true, "net-bytes-all-commands-all-slots", p.All.Bytes)
	field(true, "collection-start-time-unix-ms", p.Began.UnixMilli())
	field(true, "collection-duration-ms", p.Elapsed.Milliseconds())
	field(p.CPU, "total-cpu-time-user-ms", p.UserCPU.Milliseconds())
	field(p.CPU, "total-cpu-time-sys-ms", p.SystemCPU.Milliseconds())
	field(p.Net, "total-net-bytes", p.Sampled.Bytes)
	field(p.CPU, "by-cpu-time-us", func() { writeKeys(w, p.ByTime) })
	field(p.Net, "by-net-bytes", func() { writeKeys(w, p.ByBytes) })
	w.Array(1)
	w.Pairs(fields...)
}

// writeKeys writes a flat array in which each key, without its database prefix, is followed by its
// total cost.
func writeKeys(w *resp.Writer, keys []keysample.Key) {
	w.Array(2 * len(keys))
	for _, k := range keys {
		_, key := database.Split(k.Key)
		w.Bulk(key)
		w.Int(int64(math.Ceil(k.Reads + k.Writes)))
	}
}

// writeSlotRanges writes sorted slots as ranges. For example, the slots 7, 8, 9 and 12 become [[7,
// 9], [12]]. A nil slice means all slots.
func writeSlotRanges(w *resp.Writer, slots []uint16) {
	var ranges [][]any
	if slots == nil {
		ranges = append(ranges, []any{0, ring.Slots - 1})
	}
	for i, slot := range slots {
		// If the slot directly follows the previous one, it becomes the new end of the last range.
		if last := len(ranges) - 1; i > 0 && slots[i-1]+1 == slot {
			ranges[last] = append(ranges[last][:1], int(slot))
		} else {
			ranges = append(ranges, []any{int(slot)})
		}
	}
	w.Array(len(ranges))
	for _, r := range ranges {
		w.List(r...)
	}
}
