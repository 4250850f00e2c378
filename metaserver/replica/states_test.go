package replica

import "testing"

// TestCloseWaitsForRunningReads: the state is closed without an error although the caller's time is over, if the
// running reads end soon.
func TestCloseWaitsForRunningReads(t *testing.T) {
	over := make(chan struct{})
	close(over)
	for range 20 {
		s := &states{closed: true, open: 1, idle: make(chan struct{})}
		go close(s.idle) // the last reader ends
		if err := s.close(over); err != nil {
			t.Fatal(err)
		}
	}
}
