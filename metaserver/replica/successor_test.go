package replica

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestBuildSuccessor: the new replica also has the entries that are in the old log and were
// not applied there. The old folder does not change.
func TestBuildSuccessor(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, electsByItself)
	m := g.members[0]
	g.put("key", "old")
	m.stop()
	older := copyTree(t, m.dir)
	m.start()
	last, term := g.put("key", "new"), m.logs.Term()
	m.stop()
	if err := os.RemoveAll(filepath.Join(m.dir, stateFolder)); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(older, stateFolder), filepath.Join(m.dir, stateFolder)); err != nil {
		t.Fatal(err)
	}

	next := g.newMember("next")
	next.address = m.address
	cfg := next.config()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	cfg.Listener, cfg.Cluster = ln, g.cluster
	var seen string
	s, err := BuildSuccessor(cfg, m.dir, func(r state.Reader) error {
		a, err := state.LookupObject(r, &pb.LookupRequest{Bucket: "bucket", Name: "key"})
		seen = string(a.GetInline())
		return err
	})
	if err != nil || seen != "new" || s.Version != last || s.Term != term || s.ID != m.name || len(s.Members) != 1 || s.Written.IsZero() {
		t.Fatalf("built %+v of version %s, showing %q: %v", s, last, seen, err)
	}
	if _, err := BuildSuccessor(cfg, m.dir, nil); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("into a folder that is used: %v", err)
	}
	for _, one := range []*member{next, m} {
		one.start()
		if got, err := one.get(testContext(t), pb.Level_LEVEL_STALE, "key"); err != nil || got == "" {
			t.Errorf("%s has %q, %v", one.name, got, err)
		}
		wait.Until(t, one.name+" leads its group", func() bool { return one.lead.now.Load().Leader && one.Version() == last })
		if got, err := one.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "key"); err != nil || got != "new" {
			t.Errorf("%s has %q, %v", one.name, got, err)
		}
		one.stop()
	}
}
