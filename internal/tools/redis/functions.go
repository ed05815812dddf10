package redis

import "context"

// DumpFunctions returns the server's function libraries, as FUNCTION DUMP does.
func (s *Server) DumpFunctions(ctx context.Context) ([]byte, error) {
	all, err := s.Do(ctx, "FUNCTION", "DUMP")
	return all.Bulk, err
}
