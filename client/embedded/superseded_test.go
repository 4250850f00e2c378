//go:build scenarios

package embedded

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// TestLateRegister: a blockserver was restarted, and the register request of its older
// start arrives after that of the current one, with a lower count of acknowledgements.
// The leader finds the current start running, so the node keeps its place and is not suspect.
func TestLateRegister(t *testing.T) {
	tier.Need(t, tier.Full)
	cfg := quickConfig(t.TempDir())
	cfg.Metaservers = 1
	c := start(t, cfg)
	cl := openClient(t, c)
	// Put so many objects that acknowledgements of this node are among the committed
	// ones.
	for i := range 20 {
		content := strings.Repeat(fmt.Sprint("before and after ", i), 20_000)
		if _, err := cl.Put(t.Context(), "bucket", fmt.Sprint(i), strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	var marker struct{ Disk, Identity protocol.ID }
	raw, err := os.ReadFile(filepath.Join(c.BlockDir(0), "data", "ashlar-disk.json"))
	if err == nil {
		err = json.Unmarshal(raw, &marker)
	}
	if err != nil {
		t.Fatal(err)
	}
	peer := rpc.NewClient(rpc.ClientConfig{Cluster: cl.Cluster()})
	defer peer.Close()
	if err := peer.Call(t.Context(), c.Endpoints()[0], protocol.PathNodeRegister, &pb.RegisterRequest{
		Identity: marker.Identity[:], Address: c.BlockEndpoints()[0], Zone: "zone-1", Start: []byte("an older start.."),
		Disks: []*pb.DiskInfo{{Disk: marker.Disk[:], CapacityBytes: 1 << 30}},
	}, &pb.RegisterAnswer{}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Fatalf("the late request has got %v", err)
	}
	status, err := cl.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n := status.GetNodes()[c.NodeOf(0)-1]; n.GetIncarnation() != 1 || n.GetSuspect() {
		t.Errorf("the log has %v", n)
	}
}
