//go:build scenarios

package server

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// Three machines with the same line form one cluster. The first is wiped and takes its place again. A fourth joins.
func TestPeers(t *testing.T) {
	tier.Need(t, tier.Full)
	all := newMachines(t, "one", "two", "three", "four")
	t.Parallel()
	one, two, three, four := all[0], all[1], all[2], all[3]
	list, secret := one.Address+","+two.Address+","+three.Address, rand.Text()+rand.Text()
	line := func(m *Machine) []string { return []string{"disk", "--listen", m.Address, "--peers", list} }
	awaitLog := func(m *Machine, part string) {
		t.Helper()
		wait.Until(t, "the log says "+part, func() bool { return strings.Contains(m.Log(), part) })
	}
	expect(t, one.Refused(line(one)...), "needs the same secret")
	for _, m := range all {
		m.Env = append(m.Env, "ASHLAR_SERVER_CLUSTER_SECRET="+secret)
	}
	expect(t, one.Refused("disk", "--peers", list), "--peers needs --listen")

	one.Launch(line(one)...)
	two.Launch(line(two)...)
	awaitLog(one, three.Address+":7470 does not respond")
	one.Run("health", "--live")
	if _, err := one.Try("health"); err == nil {
		t.Error("a machine that waits for its peers is ready")
	}
	three.Launch(line(three)...)
	first := one.Await()
	for _, m := range all[1:3] {
		if s := m.Await(); s.Cluster != first.Cluster || s.SecretKey != "" || first.Token != "" {
			t.Errorf("beside %+v: %+v", first, s)
		}
		m.Run("health")
	}
	awaitStatus(two, "three machines vote", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	c := one.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Write(c, 8)

	// The others are off when the wiped machine starts, so nothing but their silence keeps it from founding a cluster.
	for _, m := range all[:3] {
		m.Kill()
	}
	must(t, os.RemoveAll(filepath.Join(one.Dir, "disk")))
	must(t, os.RemoveAll(filepath.Join(one.Dir, "home")))
	one.Launch(line(one)...)
	awaitLog(one, "waits for its peers")
	two.Launch(line(two)...)
	three.Launch(line(three)...)
	again := one.Await()
	if again.Cluster != first.Cluster || again.Machine != first.Machine || again.SecretKey != "" {
		t.Errorf("was %+v, and is %+v", first, again)
	}
	awaitStatus(one, "three machines vote again", func(s status) bool { return s.voters() == 3 && len(s.Metaservers) == 3 })
	awaitStatus(one, "the successor has all blocks, and the old node is gone", func(s status) bool { return s.hasCopies(3) && len(s.Blockservers) == 3 })
	c = one.S3(again, first.Key())
	load.Write(c, 4)
	load.Verify(c)

	file := filepath.Join(four.Dir, "secret")
	must(t, os.WriteFile(file, []byte(secret+"x\n"), 0o600))
	four.Launch(append(line(four), "--cluster-secret-file", file)...)
	awaitLog(four, "the cluster secret differs")
	four.Stop()
	must(t, os.WriteFile(file, []byte(secret+"\n"), 0o600))
	fourth := four.Start(append(line(four), "--cluster-secret-file", file)...)
	// It has no metaserver, and still gets an HTTPS certificate.
	load.Verify(four.S3(fourth, first.Key()))
	online := one.Run("certificate", "ca")
	for _, m := range all {
		m.Kill()
		if log := m.Log(); strings.Contains(log, secret) || strings.Contains(log, "is not a setting") {
			t.Errorf("the log: %s", log)
		}
	}
	if offline := one.Run("certificate", "ca", "--connect-timeout", "100ms"); offline != online || strings.Count(offline, "-----BEGIN") != 1 {
		t.Errorf("with the cluster, the CA is %s, and without it %s", online, offline)
	}
}
