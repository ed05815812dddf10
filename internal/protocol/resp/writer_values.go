package resp

import "fmt"

// Set is a set of strings, for use as an argument to List or Pairs.
type Set []string

// Strings writes an array of strings.
func (w *Writer) Strings(list []string) {
	w.Array(len(list))
	for _, s := range list {
		w.BulkString(s)
	}
}

// List writes an array of values of mixed types. It allocates, so it should not be used on hot
// paths. Go types are encoded as follows:
//
//	string, []byte          a bulk string
//	int, int64, uint64      an integer
//	float64                 a double
//	[]string                an array of strings
//	Set                     a set of strings
//	nil                     null
//	func()                  the single value that the function writes, such as a nested array
//	any other type          the result of fmt.Sprint, as a bulk string
func (w *Writer) List(values ...any) {
	w.Array(len(values))
	w.values(values)
}

// Pairs writes a map. Its arguments are alternating names and values, of the types that List
// accepts. For example: w.Pairs("name", "jobs", "length", 3).
func (w *Writer) Pairs(namesAndValues ...any) {
	w.Map(len(namesAndValues) / 2)
	w.values(namesAndValues)
}

func (w *Writer) values(values []any) {
	for _, value := range values {
		switch v := value.(type) {
		case string:
			w.BulkString(v)
		case []byte:
			w.Bulk(v)
		case int:
			w.Int(int64(v))
		case int64:
			w.Int(v)
		case uint64:
			w.Int(int64(v))
		case float64:
			w.Double(v)
		case []string:
			w.Strings(v)
		case Set:
			w.Set(len(v))
			for _, s := range v {
				w.BulkString(s)
			}
		case nil:
			w.Null()
		case func():
			v()
		default:
			w.BulkString(fmt.Sprint(v))
		}
	}
}

// Args converts strings to command arguments.
func Args(words ...string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// Words converts command arguments to strings.
func Words(args [][]byte) []string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = string(arg)
	}
	return words
}
