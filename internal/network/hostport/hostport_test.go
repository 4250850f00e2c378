package hostport

import "testing"

func TestAddresses(t *testing.T) {
	for _, c := range []struct {
		address, host string
		isLoopback    bool
	}{
		{"localhost", "localhost", true},
		{"localhost:7400", "localhost", true},
		{"127.0.0.2:7400", "127.0.0.2", true},
		{"::1", "::1", true},
		{"[::1]:7400", "::1", true},
		{"localhost.example:7400", "localhost.example", false},
		{"192.0.2.1", "192.0.2.1", false},
		{":7400", "", false},
	} {
		if host, is := Host(c.address), IsLoopback(c.address); host != c.host || is != c.isLoopback {
			t.Errorf("%s has the host %q, loopback: %t", c.address, host, is)
		}
	}
}
