package faults

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/proxy"
)

const (
	// latency and latencySpread are the delay in each direction, as on a long-distance
	// link.
	latency, latencySpread = 75 * time.Millisecond, 50 * time.Millisecond
	// Every everyAnswer-th response is lost, and every everyRequest-th request is sent twice.
	everyAnswer, everyRequest = 5, 3
)

// linkFaults returns the faults of section B of docs/internals/testing.md that delay data
// or depend on the requests in a link. They need servers behind proxies.
func linkFaults(c *cluster.Cluster) []Fault {
	if len(c.Members()[0].Proxies) == 0 {
		return nil
	}
	return []Fault{
		disturbProxies(c, "delay-everything", allProxies, func(p *proxy.Proxy) { p.SetDelay(latency, latencySpread) }),
		disturbProxies(c, "lose-answers", clientProxy, func(p *proxy.Proxy) { p.LoseAnswers(everyAnswer) }),
		disturbProxies(c, "send-requests-twice", clientProxy, func(p *proxy.Proxy) { p.SendTwice(everyRequest) }),
		disturbProxies(c, "reset-connections", allProxies, (*proxy.Proxy).Reset),
	}
}

// allProxies returns the proxies of all ports of a server. clientProxy returns only the
// proxy of the port that clients use, which is the only port of a blockserver.
func allProxies(m *cluster.Member) []*proxy.Proxy  { return m.Proxies }
func clientProxy(m *cluster.Member) []*proxy.Proxy { return m.Proxies[:1] }

// disturbProxies calls how for the chosen proxies of all servers.
func disturbProxies(c *cluster.Cluster, name string, choose func(*cluster.Member) []*proxy.Proxy, how func(*proxy.Proxy)) Fault {
	return &fault{name: name, cluster: c, inject: func(_ context.Context, f *fault) error {
		for _, m := range c.Members() {
			for _, p := range choose(m) {
				f.addUndo(func(context.Context) error {
					p.Heal()
					return nil
				})
				how(p)
			}
		}
		return nil
	}}
}
