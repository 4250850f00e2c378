package serve

import (
	"testing"

	"github.com/spf13/cobra"
)

// TestListenAt: --listen sets the ports that have no flag of their own. Others reach a named host by its
// name.
func TestListenAt(t *testing.T) {
	for _, c := range []struct {
		host, own                 string
		listen, other, advertised string
		refused                   bool
	}{
		{"", "", "a:1", "b:2", "", false},
		{"10.0.0.1", "", "10.0.0.1:7400", "10.0.0.1:7410", "", false},
		{"fe80::1", "", "[fe80::1]:7400", "[fe80::1]:7410", "", false},
		{"localhost", "", "localhost:7400", "localhost:7410", "localhost:7400", false},
		{"10.0.0.1", "c:3", "c:3", "10.0.0.1:7410", "", false},
		{"10.0.0.1:7400", "", "a:1", "b:2", "", true},
	} {
		cmd := &cobra.Command{}
		listen, other, advertised, ignored := "", "", "", ""
		cmd.Flags().StringVar(&listen, "client-listen", "a:1", "")
		cmd.Flags().StringVar(&other, "raft-listen", "b:2", "")
		if c.own != "" {
			if err := cmd.Flags().Set("client-listen", c.own); err != nil {
				t.Fatal(err)
			}
		}
		err := listenAt(cmd, c.host, []serverPort{{"client", 7400, &listen, &advertised}, {"raft", 7410, &other, &ignored}})
		if c.refused != (err != nil) || listen != c.listen || other != c.other || advertised != c.advertised {
			t.Errorf("--listen %q: %s, %s, others use %q: %v", c.host, listen, other, advertised, err)
		}
	}
}
