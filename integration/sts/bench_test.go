//go:build scenarios

package sts

import (
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/madeup"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/protocol/pb"
)

// BenchmarkGet compares other credentials with a key. Both take turns, so that they meet the same load of the machine.
// The object has three bytes, so that nothing hides the cost of the credentials. A second key shows the noise.
func BenchmarkGet(b *testing.B) {
	w := newWorld(b, 1)
	key := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("all:docs")})
	_, issuer := w.newProvider("pods")
	w.newRole("reader", trustingSubject(issuer, "pod"), "all:docs")
	for name, other := range inorder.Of(map[string]credentials{
		"key":    w.newKey(&pb.KeyCreateRequest{Grants: w.grants("all:docs")}),
		"role":   w.session(w.webIdentity("reader", issuer.Token(oidctest.Claims{"sub": "pod", "aud": "ashlar"}))),
		"policy": w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:GetObject", "docs/a/*"))),
	}) {
		b.Run(name, func(b *testing.B) {
			var ofKey, ofOther gets
			for b.Loop() {
				ofKey.takeTurn(w.in(b), key)
				ofOther.takeTurn(w.in(b), other)
			}
			b.ReportMetric(ofKey.latency(), "key-µs")
			b.ReportMetric(ofOther.latency(), "µs")
			b.ReportMetric(100*ofKey.latency()/ofOther.latency(), "%")
			b.ReportMetric(ofKey.cpuOfOne(), "key-cpu-µs")
			b.ReportMetric(ofOther.cpuOfOne(), "cpu-µs")
			b.ReportMetric(100*ofKey.cpuOfOne()/ofOther.cpuOfOne(), "cpu-%")
		})
	}
}

// gets is what the requests of one signer have cost. cpu is that of the whole process: client, gateway and servers.
type gets struct {
	latencies []time.Duration
	cpu       time.Duration
}

func (g *gets) takeTurn(w *world, c credentials) {
	const turn = 50
	r := w.request("GET", "/docs/a/1", "")
	c.sign(r, "s3", "", time.Now())
	watch := madeup.StartStopwatch()
	for range turn {
		begun := time.Now()
		if got := w.send(r); got.body != "a/1" {
			w.Fatal(got)
		}
		g.latencies = append(g.latencies, time.Since(begun))
	}
	g.cpu += watch.CPU()
}

// latency is the median, in microseconds.
func (g *gets) latency() float64 {
	slices.Sort(g.latencies)
	return g.latencies[len(g.latencies)/2].Seconds() * 1e6
}

// cpuOfOne is the mean, in microseconds.
func (g *gets) cpuOfOne() float64 { return g.cpu.Seconds() * 1e6 / float64(len(g.latencies)) }
