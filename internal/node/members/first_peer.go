package members

// StandaloneJobs is no longer needed.
type StandaloneJobs struct{}

// Begin returns true.
func (s *StandaloneJobs) Begin() bool { return true }

// End does nothing.
func (s *StandaloneJobs) End() {}
