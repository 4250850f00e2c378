//go:build scenarios

package faults_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestNetwork tests links that fail completely, in one direction, or from time to time,
// under load.
func TestNetwork(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{Machines: true})
	defer b.load.stopAndCheck(b.ctx)

	for name, cut := range inorder.Of(map[string]func(m *machines.Machine, but ...*machines.Machine) error{
		"isolated": b.Network.Isolate, "deaf": b.Network.Deafen, "mute": b.Network.Mute,
	}) {
		t.Run("the leader is "+name, func(t *testing.T) { b.checkDeposedLeader(t, cut) })
	}
	t.Run("a stable leader", func(t *testing.T) {
		lead, term := b.leader(t), b.term(t)
		b.withFault(t, "part-leader-from-follower", func(t *testing.T) {
			b.letTimePass(t, electionTimeouts)
			b.awaitWrites(t)
		})
		if now, in := b.leader(t), b.term(t); now != lead || in != term {
			t.Errorf("%s led in term %d, %s does in term %d, though a majority heard the leader all the time", lead.Name, term, now.Name, in)
		}
	})
	t.Run("the majority is lost", b.checkMinority)
	t.Run("metaservers out of reach", b.checkNoMetaservers)
	t.Run("blockservers out of reach", b.checkNoBlockservers)
	t.Run("nothing grows", func(t *testing.T) {
		before, goroutines := b.countDescriptors(t), b.countGoroutines(t)
		b.withFault(t, "flap-leader", func(t *testing.T) { b.letTimePass(t, electionTimeouts) })
		b.withFault(t, "lose-packets", b.awaitWrites)
		wait.Until(t, "the members to close what they opened", func() bool { return b.countDescriptors(t) < 2*before+100 })
		wait.Until(t, "the metaservers to end what they began", func() bool { return b.countGoroutines(t) < 2*goroutines+300 })
	})
}

// checkDeposedLeader cuts the links between the leader and all other servers, but not
// those to the test. The old leader must stop answering linearizable reads, while the
// other servers continue without it.
func (b *bed) checkDeposedLeader(t *testing.T, cut func(m *machines.Machine, but ...*machines.Machine) error) {
	term, old := b.term(t), b.leader(t)
	if err := cut(old.Machine, b.Network.Here()); err != nil {
		t.Fatal(err)
	}
	var next *cluster.Member
	wait.Until(t, "another leader", func() bool {
		var err error
		next, err = b.Leader(b.ctx)
		return err == nil && next != old
	})
	b.awaitWrites(t)
	put := func(value string) {
		if _, err := b.load.sdk.Put(b.ctx, "one", "object", bytes.NewReader([]byte(value))); err != nil {
			t.Fatal(err)
		}
	}
	put("old")
	put("new")
	if a, err := b.lookup(old, "one", "object"); err == nil {
		t.Errorf("%s answers a linearizable read with %q, and %s leads", old.Name, a.GetInline(), next.Name)
	}
	if err := b.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	b.awaitHealed(t)
	if now := b.term(t); now > term+10 {
		t.Errorf("one cut has taken the term from %d to %d", term, now)
	}
}

// awaitHealed waits until all servers reach each other again and the cluster works.
func (b *bed) awaitHealed(t *testing.T) {
	t.Helper()
	if err := b.WaitReady(b.ctx); err != nil {
		t.Fatal(err)
	}
	b.awaitWrites(t)
	b.checkAgreement(t)
}

// checkMinority cuts all metaservers off from each other. Writes must end before their
// deadline, with an error that does not claim that they failed. Linearizable reads must
// not be answered, and stale reads must be.
func (b *bed) checkMinority(t *testing.T) {
	if _, err := b.load.sdk.Put(b.ctx, "one", "object", bytes.NewReader([]byte("value"))); err != nil {
		t.Fatal(err)
	}
	lead := b.leader(t)
	for _, m := range b.Meta {
		if err := b.Network.Isolate(m.Machine, b.Network.Here()); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "the leader to step down", func() bool {
		_, err := b.lookup(lead, "one", "object")
		return err != nil
	})
	ctx, cancel := context.WithTimeout(b.ctx, 5*time.Second)
	defer cancel()
	began := time.Now()
	_, err := b.load.sdk.Put(ctx, "one", "other", bytes.NewReader([]byte("value")))
	switch kind := protocol.KindOf(err); kind {
	case protocol.Unavailable, protocol.UnknownOutcome, protocol.Canceled:
		t.Logf("a write ended after %v with %v", time.Since(began).Round(time.Millisecond), err)
	default:
		t.Errorf("a write without a majority ends with %v", err)
	}
	r, err := b.load.sdk.Get(b.ctx, "one", "object", client.WithLevel(client.Stale))
	if err != nil {
		t.Errorf("a stale read without a majority: %v", err)
	} else {
		_ = r.Close()
	}
	if err := b.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	b.awaitHealed(t)
}

// checkNoMetaservers cuts the client off from all metaservers, but not from the
// blockservers. A put must then fail with an error that does not claim more than the
// client knows.
func (b *bed) checkNoMetaservers(t *testing.T) {
	sdk := b.openClient(t)
	for _, m := range b.Meta {
		if err := b.Network.CutBoth(b.Network.Here(), m.Machine); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(b.ctx, 5*time.Second)
	defer cancel()
	_, err := sdk.Put(ctx, "one", "uncommitted", bytes.NewReader(make([]byte, 10_000)))
	switch protocol.KindOf(err) {
	case protocol.Unavailable, protocol.UnknownOutcome, protocol.Canceled:
	default:
		t.Errorf("a put without metaservers ends with %v", err)
	}
	if err := b.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	b.awaitHealed(t)
}

// checkNoBlockservers cuts the client off from all blockservers, but not from the
// metaservers. A put that needs a block must fail and leave no object. A small put, which
// needs no block, must succeed.
func (b *bed) checkNoBlockservers(t *testing.T) {
	sdk := b.openClient(t)
	for _, m := range b.Block {
		if err := b.Network.CutBoth(b.Network.Here(), m.Machine); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := sdk.Put(b.ctx, "one", "inline", bytes.NewReader([]byte("value"))); err != nil {
		t.Errorf("an inline put without blockservers: %v", err)
	}
	ctx, cancel := context.WithTimeout(b.ctx, 5*time.Second)
	defer cancel()
	_, err := sdk.Put(ctx, "one", "block", bytes.NewReader(make([]byte, 10_000)))
	switch protocol.KindOf(err) {
	case protocol.Unavailable, protocol.Canceled:
	default:
		t.Errorf("a put without blockservers ends with %v", err)
	}
	if err := b.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	if _, err := sdk.Stat(b.ctx, "one", "block"); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("a put that failed left an object: %v", err)
	}
	b.awaitHealed(t)
}
