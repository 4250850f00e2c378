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
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/gatewaymetrics"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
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

// ForgetGateway removes the record of a gateway that is gone, and says what has become of its key. It deletes the record last,
// so that it can be repeated after a failure.
func ForgetGateway(ctx context.Context, c *client.Client, id string) (string, error) {
	record, err := c.Stat(ctx, protocol.GatewayBucket, gatewayrecord.Prefix+id)
	if errors.Is(err, client.ErrNotFound) {
		return "", protocol.Errorf(protocol.NotFound,
			"the cluster has no record of the gateway %s; `ashlar doctor` names those that it misses, and `ashlar key list` the keys of stopped ones", id)
	}
	if err != nil {
		return "", err
	}
	outcome, err := revokeKeyOfGateway(ctx, c, record)
	if err != nil {
		return "", err
	}
	if err := c.Delete(ctx, protocol.GatewayBucket, record.Name); err != nil && !errors.Is(err, client.ErrNotFound) {
		return "", err
	}
	return outcome, nil
}

// revokeKeyOfGateway revokes the key that a record names, and describes the outcome. Gateways write the records, so it
// spares every key that may be somebody else's.
func revokeKeyOfGateway(ctx context.Context, c *client.Client, record client.Object) (outcome string, err error) {
	const unknown = "its key is not known, so if it has one, find it with `ashlar key list`, and revoke it"
	id := record.UserMetadata[gatewayrecord.KeyField]
	if access.CheckID(id) != nil {
		return unknown, nil
	}
	key, err := admin.New(c).Key(ctx, id)
	switch {
	case protocol.KindOf(err) == protocol.NotFound:
		return "its key " + id + " was revoked already", nil
	case err != nil:
		return "", err
	case len(key.GetGrants()) != 1 || access.Verbs(key.GetGrants()[0].GetVerbs()) != access.Gateway:
		return unknown, nil
	}
	for other, err := range c.List(ctx, protocol.GatewayBucket, client.WithPrefix(gatewayrecord.Prefix)) {
		if err != nil {
			return "", err
		}
		if other.Name != record.Name && other.UserMetadata[gatewayrecord.KeyField] == id {
			return "its key " + id + " stays valid, because " + protocol.Quote(other.Name) + " uses it too", nil
		}
	}
	return "its key " + id + " is revoked", admin.New(c).RevokeKey(ctx, id)
}
