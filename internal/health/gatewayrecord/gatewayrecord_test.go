package gatewayrecord

import "testing"

func TestID(t *testing.T) {
	for _, c := range []struct{ address, name, id, host string }{
		{"10.0.0.7:7480", "edge", "edge/10.0.0.7:7480", "10.0.0.7"},
		{"[::]:7480", "s3-5d8f-x2", "s3-5d8f-x2/[::]:7480", "s3-5d8f-x2"},
		{"127.0.0.1:7480", "--flag", "unnamed/127.0.0.1:7480", "unnamed"},
		{"[fe80::1%eth0]:7480", "a\x1b[2J", "unnamed/[fe80::1%eth0]:7480", "unnamed"},
	} {
		if id := ID(c.address, "", c.name); id != c.id || !IsID(id) || Host(id) != c.host {
			t.Errorf("%+v: got %q on %q", c, id, Host(id))
		}
	}
}

func TestHostPrefersAKnownName(t *testing.T) {
	for id, want := range map[string]string{"Host2.test/10.0.0.2:7480": "host2.test", "edge/10.0.0.7:7480": "10.0.0.7"} {
		if got := Host(id, "host1.test", "host2.test"); got != want {
			t.Errorf("%s is on %s, not on %s", id, got, want)
		}
	}
}
