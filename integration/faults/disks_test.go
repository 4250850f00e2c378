//go:build scenarios

package faults_test

import (
	"bytes"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestDisks tests disks that are full, fail or stall, under load.
func TestDisks(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{Machines: true, Disks: smallDisks})
	defer b.load.stopAndCheck(b.ctx)

	b.withFault(t, "fill-disk-of-block-2", b.checkFullBlockserver)
	b.withFault(t, "fill-disk-of-meta-2", func(t *testing.T) { b.checkFullMetaserver(t, b.Meta[1]) })
	b.withFault(t, "fail-syncs-of-leader", func(t *testing.T) { b.awaitEnd(t, b.tracedMember(t)) })
	b.withFault(t, "fail-syncs-of-follower", func(t *testing.T) { b.awaitEnd(t, b.tracedMember(t)) })
	b.withFault(t, "fail-syncs-of-blockserver", func(t *testing.T) { b.checkFailingBlockserver(t, b.tracedMember(t)) })
	b.withFault(t, "stall-syncs-of-leader", func(t *testing.T) {
		stalled := b.tracedMember(t)
		wait.Until(t, "another leader", func() bool {
			lead, err := b.Leader(b.ctx)
			return err == nil && lead != stalled
		})
		b.awaitWrites(t)
	})
	b.withFault(t, "stall-syncs-of-follower", func(t *testing.T) {
		b.letTimePass(t, electionTimeouts)
		b.checkNoFailures(t)
	})
}

// checkFullMetaserver: a metaserver with a full disk continues to run, and the other
// metaservers accept writes.
func (b *bed) checkFullMetaserver(t *testing.T, m *cluster.Member) {
	b.awaitWrites(t)
	if !m.Running() {
		t.Errorf("%s has ended", m.Name)
	}
}

// awaitEnd waits until a metaserver with a failed disk has ended by itself and the others
// accept writes.
func (b *bed) awaitEnd(t *testing.T, m *cluster.Member) {
	wait.Until(t, m.Name+" to end", func() bool { return !m.Running() })
	b.awaitWrites(t)
}

// tracedMember returns the server that strace is attached to.
func (b *bed) tracedMember(t *testing.T) *cluster.Member {
	t.Helper()
	for _, m := range b.Members() {
		if m.Running() && tracerOf(t, m) != "0" {
			return m
		}
	}
	t.Fatal("no member is traced, and none that was still runs")
	return nil
}

// checkFullBlockserver: a blockserver with a full disk refuses new blocks with the right
// error. It still reads and deletes its blocks, and leaves no temporary files.
func (b *bed) checkFullBlockserver(t *testing.T) {
	m := b.Block[1]
	// The load still writes and fills the last bytes.
	wait.Until(t, "the node to be full", func() bool { return storeBlock(t, b, m, randomBytes(10_000)) == http.StatusInsufficientStorage })
	b.awaitWrites(t)
	name, content := "kept", randomBytes(10_000)
	object, err := b.load.sdk.Put(b.ctx, "one", name, bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := readObject(b.ctx, b.load.sdk, "one", name); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d bytes, error %v", len(got), err)
	}
	if err := b.load.sdk.Delete(b.ctx, "one", name, client.IfVersion(object.Version)); err != nil {
		t.Error(err)
	}
	wait.Until(t, "no temporary file to be left", func() bool { return len(temporaryFiles(t, m)) == 0 })
}

// checkFailingBlockserver: a blockserver whose syncs fail acknowledges nothing, and the
// load continues with the other blockservers.
func (b *bed) checkFailingBlockserver(t *testing.T, m *cluster.Member) {
	if status := storeBlock(t, b, m, randomBytes(10_000)); status < 500 {
		t.Errorf("%s answers a store that it cannot sync with %d", m.Name, status)
	}
	b.awaitWrites(t)
	wait.Until(t, "no temporary file to be left", func() bool { return len(temporaryFiles(t, m)) == 0 })
}

// storeBlock sends a block directly to one blockserver and returns the HTTP status.
func storeBlock(t *testing.T, b *bed, m *cluster.Member, content []byte) int {
	t.Helper()
	url := "http://" + m.Address + "/v1/blocks/" + protocol.HashOf(content).String()
	req, err := http.NewRequestWithContext(b.ctx, http.MethodPut, url, bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	return answer.StatusCode
}

// temporaryFiles lists the files of writes that are in progress or were interrupted.
func temporaryFiles(t *testing.T, m *cluster.Member) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(m.Data, "tmp", "*"))
	if err != nil {
		t.Fatal(err)
	}
	return found
}
