package server

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/health/gatewaymetrics"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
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
	// recordTimeout bounds a change of a gateway's record. It outlasts an election, and delays a stop without a cluster.
	recordTimeout = 5 * time.Second
)

// isMissed reports whether the cluster is to miss this gateway if it vanishes. That of `ashlar server` is missed with its
// machine. One that serves only its own user, as on a laptop, may come and go.
func (g *Gateway) isMissed() bool {
	isLocal := g.listener.Addr().(*net.TCPAddr).IP.IsLoopback()
	isProxied := g.publicURL != "" || len(g.cfg.S3.TrustedProxies) > 0
	return g.isSeparate && (!isLocal || isProxied)
}

// startReporting reports the gateway's URLs, bad links and metrics to the leader: once before it returns, and then
// periodically until ctx ends or stop is called. Commands learn the public addresses from these reports.
//
// The end of ctx means that somebody stops the gateway. It then deletes its record at once, because it may be killed while
// its requests drain.
func (g *Gateway) startReporting(ctx context.Context, c *client.Client) (stop func()) {
	hostname, _ := os.Hostname()
	id, logger := gatewayrecord.ID(g.listener.Addr().String(), g.host, hostname), g.cfg.S3.Logger
	q := &pb.GatewaysRequest{IsSeparate: g.isMissed(), Report: &pb.Gateway{
		Id: id, S3Url: g.URL(), HasPublicUrl: g.publicURL != "", ConsoleUrl: g.consoleURL,
		WebsiteUrl: g.WebsiteURL(), ExcludedHosts: g.excludedHosts(), AllowsPublic: g.cfg.S3.AllowPublic,
		HasCorsOrigins: len(g.cfg.S3.CORSOrigins) > 0, ConsoleListenerUrl: g.consoleListener,
	}}
	running, cancel := context.WithCancel(ctx)
	pause, isAdmitted := reportEvery, true
	send := func() *pb.GatewaysAnswer {
		asking, cancel := context.WithTimeout(running, reportTimeout)
		defer cancel()
		answer := &pb.GatewaysAnswer{}
		q.BadLinks = c.BadLinks()
		err := c.Ask(asking, protocol.PathGateways, q, answer)
		if err != nil {
			logger.Debug("could not report the gateway's addresses to the leader", "err", err)
		}
		isAdmitted = protocol.KindOf(err) != protocol.Unauthorized
		pause = min(2*pause, maxReportPause)
		if isAdmitted {
			pause = reportEvery
		}
		return answer
	}
	first := send()
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for answer := first; ; answer = send() {
			if err := updateRecords(ctx, c, id, answer); err != nil {
				logger.Debug("could not update the records of gateways; will try again", "err", err)
			}
			if !sleep.For(running, pause) {
				break
			}
			q.Metrics = nil
			if answer.GetWantsMetrics() {
				q.Metrics = g.encodeMetrics()
			}
		}
		if ctx.Err() == nil || !q.IsSeparate || !isAdmitted {
			return
		}
		if err := deleteRecord(ctx, c, id); err != nil {
			logger.Warn("could not tell the cluster that this gateway stops; if it does not return, run `ashlar s3 forget "+id+"`", "err", err)
		}
	})
	return func() { cancel(); reporting.Wait() }
}

// encodeMetrics returns nil after a failure, so that the rest of the report still arrives.
func (g *Gateway) encodeMetrics() (encoded []byte) {
	families, err := g.cfg.Metrics.Gatherer().Gather()
	if err == nil {
		encoded, err = gatewaymetrics.Encode(families)
	}
	if err != nil {
		g.cfg.S3.Logger.Warn("the leader does not get the metrics of this gateway", "err", err)
	}
	return encoded
}

// updateRecords does what the leader has asked for. It ignores the end of ctx, so that no write overtakes the delete at a stop.
func updateRecords(ctx context.Context, c *client.Client, id string, answer *pb.GatewaysAnswer) error {
	if answer.GetWantsRecord() || answer.GetRecordKey() != "" {
		writing, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
		defer cancel()
		key := client.WithUserMetadata(map[string]string{gatewayrecord.KeyField: answer.GetRecordKey()})
		if _, err := c.Put(writing, protocol.GatewayBucket, gatewayrecord.Prefix+id, strings.NewReader(""), key); err != nil {
			return err
		}
	}
	if former := answer.GetReplaces(); former != "" {
		return deleteRecord(ctx, c, former)
	}
	return nil
}

func deleteRecord(ctx context.Context, c *client.Client, id string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	if err := c.Delete(ctx, protocol.GatewayBucket, gatewayrecord.Prefix+id); !errors.Is(err, client.ErrNotFound) {
		return err
	}
	return nil
}
