//go:build scenarios

package secure_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// binary is the command under test, built once.
var binary string

func TestMain(m *testing.M) {
	os.Exit(cluster.Main(func(built string) int {
		binary = built
		return m.Run()
	}))
}

// begin skips a test that cannot have machines, and bounds the others.
func begin(t *testing.T) context.Context {
	t.Helper()
	if err := machines.Missing(); err != nil {
		t.Skip(err)
	}
	if tier.Raced {
		t.Skip("the race detector does not see processes of their own")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// newNetwork returns a network without machines.
func newNetwork(t *testing.T) *machines.Network {
	t.Helper()
	n, err := machines.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// issueToServers returns a certificate for each server of c.
func issueToServers(a *trusttest.Authority, c *cluster.Cluster) map[*cluster.Member]trust.Files {
	files := map[*cluster.Member]trust.Files{}
	for i, m := range c.Members() {
		role := trust.Meta
		if i >= len(c.Meta) {
			role = trust.Block
		}
		files[m] = a.IssueAs(role, trusttest.Request{Host: m.Machine.Address})
	}
	return files
}
