package redis

import "context"

// DumpFunctions returns the server's function libraries, as FUNCTION DUMP does.
func (s *Server) DumpFunctions(ctx context.Context) ([]byte, error) {
	c, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	all, err := c.Do("FUNCTION", "DUMP")
	return all.Bulk, err
}
