//go:build scenarios

package embedded

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestStartWithoutRemoved: a cluster starts again without the servers that were removed, also if one of them had made
// the cluster. A new one takes the place of each whose folder is gone.
func TestStartWithoutRemoved(t *testing.T) {
	tier.Need(t, tier.Full)
	cfg := quickConfig(t.TempDir())
	c := start(t, cfg)
	cl := openClient(t, c)
	if _, err := cl.Put(t.Context(), "bucket", "object", strings.NewReader(strings.Repeat("kept ", 50_000))); err != nil {
		t.Fatal(err)
	}
	operator := admin.New(cl)
	if err := operator.Remove(t.Context(), uint32(c.NodeOf(1)), true); err != nil {
		t.Fatal(err)
	}
	members, err := operator.Members(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	gone := slices.IndexFunc(members.GetMembers(), func(m *pb.MetaMember) bool { return m.GetClientAddress() == c.Endpoints()[0] })
	if _, err := operator.RemoveMember(t.Context(), members.GetMembers()[gone].GetId(), true); err != nil {
		t.Fatal(err)
	}
	_ = cl.Close()
	stop(t, c)

	c = start(t, cfg)
	if meta, block := c.Removed(); !slices.Equal(meta, []int{0}) || !slices.Equal(block, []int{1}) {
		t.Errorf("left out: metaservers %v and blockservers %v", meta, block)
	}
	check := func() {
		t.Helper()
		r, err := openClient(t, c).Get(t.Context(), "bucket", "object")
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Close()
	}
	check()
	stop(t, c)

	if err := errors.Join(os.RemoveAll(c.MetaDir(0)), os.RemoveAll(c.BlockDir(1))); err != nil {
		t.Fatal(err)
	}
	c = start(t, cfg)
	if meta, block := c.Removed(); len(meta)+len(block) > 0 {
		t.Errorf("left out although they are new: metaservers %v and blockservers %v", meta, block)
	}
	members, err = admin.New(openClient(t, c)).Members(t.Context(), false)
	if err != nil || len(members.GetMembers()) != 3 {
		t.Errorf("the members are %v, %v", members, err)
	}
	check()
}
