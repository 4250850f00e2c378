package server

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// reportEvery is the interval at which the gateway reports its URLs to the leader. A new leader learns of the
	// gateway within this time.
	reportEvery = 10 * time.Second
	// maxReportPause bounds the backoff after the leader refuses the gateway's report. Backing off matters because
	// refused requests count toward an alert.
	maxReportPause = 10 * time.Minute
	// reportTimeout is the timeout for one report from the gateway to the leader.
	reportTimeout = 3 * time.Second
)

// startReporting reports the gateway's URLs to the leader: once before it returns, and then periodically until stop is
// called. CLI commands on any machine learn the public addresses from these reports.
func (g *Gateway) startReporting(ctx context.Context, c *client.Client) (stop func()) {
	host, _ := os.Hostname()
	q := &pb.GatewaysRequest{Report: &pb.Gateway{
		Id: host + " " + g.listener.Addr().String(), S3Url: g.URL(), HasPublicUrl: g.publicURL != "", ConsoleUrl: g.consoleURL,
		WebsiteUrl: g.WebsiteURL(), ExcludedHosts: g.excludedHosts(), AllowsPublic: g.cfg.S3.AllowPublic,
		HasCorsOrigins: len(g.cfg.S3.CORSOrigins) > 0, ConsoleListenerUrl: g.consoleListener,
	}}
	ctx, cancel := context.WithCancel(ctx)
	pause := reportEvery
	send := func() {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		err := c.Ask(ctx, protocol.PathGateways, q, &pb.GatewaysAnswer{})
		if err != nil {
			g.cfg.S3.Logger.Debug("could not report the gateway's addresses to the leader", "err", err)
		}
		if pause = min(2*pause, maxReportPause); protocol.KindOf(err) != protocol.Unauthorized {
			pause = reportEvery
		}
	}
	send()
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for sleep.For(ctx, pause) {
			send()
		}
	})
	return func() { cancel(); reporting.Wait() }
}
