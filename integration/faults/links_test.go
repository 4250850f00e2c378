//go:build scenarios

package faults_test

import (
	"bytes"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/proxy"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestLinks tests links that are slow, lose answers or repeat requests.
func TestLinks(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{Proxied: true})
	defer b.load.stopAndCheck(b.ctx)

	b.withFault(t, "delay-everything", b.awaitWrites)
	b.withFault(t, "reset-connections", b.awaitWrites)
	b.withFault(t, "lose-answers", func(t *testing.T) {
		before := b.sumOverProxies((*proxy.Proxy).LostAnswers)
		wait.Until(t, "answers to be lost", func() bool { return b.sumOverProxies((*proxy.Proxy).LostAnswers) > before+10 })
		b.checkOnce(t)
	})
	b.withFault(t, "send-requests-twice", func(t *testing.T) {
		before := b.sumOverProxies((*proxy.Proxy).DoubledRequests)
		wait.Until(t, "requests to be doubled", func() bool { return b.sumOverProxies((*proxy.Proxy).DoubledRequests) > before+10 })
		b.checkOnce(t)
	})
	t.Run("late requests", b.checkLateRequests)
}

func (b *bed) sumOverProxies(of func(*proxy.Proxy) int64) (n int64) {
	for _, m := range b.Members() {
		for _, p := range m.Proxies {
			n += of(p)
		}
	}
	return n
}

// checkOnce makes changes that have another result if they happen twice: it creates
// objects that must not exist, and deletes objects that are then created again.
func (b *bed) checkOnce(t *testing.T) {
	t.Helper()
	for i := range 10 {
		created, err := b.load.sdk.Put(b.ctx, "once", "object", bytes.NewReader([]byte{byte(i)}), client.IfAbsent())
		if err != nil {
			t.Fatalf("round %d, create: %v", i, err)
		}
		replaced, err := b.load.sdk.Put(b.ctx, "once", "object", bytes.NewReader([]byte{byte(i), 1}), client.IfVersion(created.Version))
		if err != nil {
			t.Fatalf("round %d, replace: %v", i, err)
		}
		if err := b.load.sdk.Delete(b.ctx, "once", "object", client.IfVersion(replaced.Version)); err != nil {
			t.Fatalf("round %d, delete: %v", i, err)
		}
	}
}

// checkLateRequests lets the network deliver old requests again, after newer ones. The
// cluster must refuse them or repeat the old answer, and change nothing.
func (b *bed) checkLateRequests(t *testing.T) {
	sdk := b.openClient(t)
	front := b.leader(t).Proxies[0]
	put := func(name, value string) client.Object {
		o, err := sdk.Put(b.ctx, "late", name, bytes.NewReader([]byte(value)))
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	put("other", "opens the session")
	front.KeepRequests(1000)
	put("object", "old")
	wait.Until(t, "a request to be remembered", func() bool { return front.CountKept() > 0 })
	if err := sdk.Delete(b.ctx, "late", "object"); err != nil {
		t.Fatal(err)
	}
	newest := put("object", "new")
	answers, err := front.Replay()
	if err != nil || len(answers) == 0 {
		t.Fatalf("%d requests were delivered again: %v", len(answers), err)
	}
	now, err := sdk.Stat(b.ctx, "late", "object")
	if err != nil || now.Version != newest.Version {
		t.Errorf("after %d late requests the object is at %v (error %v), want %v", len(answers), now, err, newest.Version)
	}
	t.Logf("%d late requests changed nothing", len(answers))
}
