//go:build scenarios

package faults_test

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/faults"
	"github.com/ashlar/ashlar/integration/proxy"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestHalfASecond: if messages take half a second in each direction, the default timeouts
// lead to endless elections. With longer timeouts the cluster works.
func TestHalfASecond(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{Proxied: true, MetaFlags: []string{"--heartbeat-timeout=5s"}})
	defer b.load.stopAndCheck(b.ctx)
	term := b.term(t)
	each := func(how func(*proxy.Proxy)) {
		for _, m := range b.Members() {
			for _, p := range m.Proxies {
				how(p)
			}
		}
	}
	each(func(p *proxy.Proxy) { p.SetDelay(500*time.Millisecond, 50*time.Millisecond) })
	b.letTimePass(t, 30*time.Second)
	b.awaitWrites(t)
	each((*proxy.Proxy).Heal)
	if now := b.term(t); now != term {
		t.Errorf("the term went from %d to %d", term, now)
	}
}

// TestSnapshotOverASlowLink: while a follower installs a snapshot over a link of 1 Mbit/s,
// the others keep their leader and accept writes.
func TestSnapshotOverASlowLink(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{Machines: true, MetaFlags: []string{faults.TrailingLogs}})
	defer b.load.stopAndCheck(b.ctx)
	for _, f := range b.faults {
		if f.Name() != "install-snapshot" {
			continue
		}
		if err := f.Inject(b.ctx); err != nil {
			t.Fatal(err)
		}
		lead := b.leader(t)
		// Limiting everything that the leader sends is enough: the other servers need only
		// a small part of it.
		if err := b.Network.LimitRate(lead.Machine, 1_000_000); err != nil {
			t.Fatal(err)
		}
		for _, m := range b.Meta {
			if !m.Running() {
				if err := m.Start(); err != nil {
					t.Fatal(err)
				}
			}
		}
		b.letTimePass(t, 20*time.Second)
		b.checkNoFailures(t)
		if now := b.leader(t); now != lead {
			t.Errorf("%s led, %s does", lead.Name, now.Name)
		}
		if err := b.Network.Heal(); err != nil {
			t.Fatal(err)
		}
		b.awaitHealed(t)
	}
}
