package machine

import "testing"

func TestARestoredCopyDoesNotJoinItsOriginal(t *testing.T) {
	m, _ := openPeer(t)
	d := m.disks.All()[0]
	m.servers.Admin = []string{"127.0.0.9:7430"}
	if m.mayRenewNode(d) {
		t.Error("a disk may join a cluster that is not among its peers")
	}
	m.servers.Admin = []string{"127.0.0.2:7430"}
	if !m.mayRenewNode(d) {
		t.Error("a disk may not join the cluster of its peers")
	}
}

func TestAKeptDiskIsNotReleasedBeforeItRejoins(t *testing.T) {
	m, status := openPeer(t)
	status.Nodes = status.Nodes[:2]
	kept := m.disks.All()[1]
	for _, hasRun := range []bool{false, true} {
		m.rolesOf(kept).hadNode.Store(hasRun)
		if got := m.mayRelease(m.disks.Entry(kept), status); got != hasRun {
			t.Errorf("its node has run: %t; it may be released: %t", hasRun, got)
		}
	}
}
