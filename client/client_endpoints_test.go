package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestTwoClusters: a client never chooses between two clusters. Otherwise the fastest
// response would decide where writes go.
func TestTwoClusters(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	one, two := ashlartest.Start(t), ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	ids := []string{one.Client().Cluster().String(), two.Client().Cluster().String()}
	endpoints := append(one.Endpoints(), two.Endpoints()...)
	for range 4 {
		slices.Reverse(endpoints)
		c, err := client.Open(t.Context(), client.Config{Endpoints: endpoints})
		if !errors.Is(err, client.ErrWrongCluster) {
			t.Fatalf("got %v, %v", c, err)
		}
		for _, want := range append(ids, endpoints...) {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%v does not name %s", err, want)
			}
		}
	}
	for _, c := range []*ashlartest.Cluster{one, two} {
		id := c.Client().Cluster()
		pinned, err := client.Open(t.Context(), client.Config{Endpoints: endpoints, Cluster: id})
		if err != nil {
			t.Fatal(err)
		}
		defer pinned.Close()
		if _, err := pinned.Put(t.Context(), "bucket", id.String(), strings.NewReader("x")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Client().Stat(t.Context(), "bucket", id.String()); err != nil {
			t.Errorf("what was put into %s is not there: %v", id, err)
		}
	}
}

// TestOtherAddresses: if an endpoint is a blockserver or an admin port, the error says
// so. Such an endpoint does no harm if there is also a correct one.
func TestOtherAddresses(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	status, err := cluster.Client().Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for what, addr := range map[string]string{
		"blockserver": status.GetNodes()[0].GetAddress(),
		"admin port":  status.GetMembers()[0].GetAdminAddress(),
	} {
		_, err := client.Open(t.Context(), client.Config{Endpoints: []string{addr}})
		if !errors.Is(err, client.ErrInvalidArgument) || !strings.Contains(err.Error(), what) || !strings.Contains(err.Error(), addr) {
			t.Errorf("%s as an endpoint: %v", what, err)
		}
		c, err := client.Open(t.Context(), client.Config{Endpoints: append([]string{addr}, cluster.Endpoints()...)})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Put(t.Context(), "bucket", "name", strings.NewReader("x")); err != nil {
			t.Errorf("%s beside an endpoint: %v", what, err)
		}
	}
}
