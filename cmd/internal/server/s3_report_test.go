package server

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/protocol"
)

func TestAGatewayHasARecordUntilItIsStopped(t *testing.T) {
	c := ashlartest.Start(t).Client()
	countRecords := func() (n int) {
		for _, err := range c.List(t.Context(), protocol.GatewayBucket, client.WithPrefix(gatewayrecord.Prefix)) {
			if err != nil {
				t.Fatal(err)
			}
			n++
		}
		return n
	}
	start := func(ctx context.Context, publicURL string) (stop func()) { return startReports(ctx, t, c, publicURL) }

	start(t.Context(), "")()
	if countRecords() != 0 {
		t.Fatal("a gateway for one user has a record")
	}
	ctx, signal := context.WithCancel(t.Context())
	stop := start(ctx, "https://s3.example.com")
	wait.Until(t, "the gateway has a record", func() bool { return countRecords() == 1 })
	signal()
	stop()
	if countRecords() != 0 {
		t.Fatal("a stopped gateway has a record")
	}
	start(t.Context(), "https://s3.example.com")()
	if countRecords() != 1 {
		t.Fatal("a gateway that has failed has no record")
	}
}

func startReports(ctx context.Context, t *testing.T, c *client.Client, publicURL string) (stop func()) {
	cfg := GatewayConfig{URL: publicURL}
	cfg.S3.Logger = slog.New(slog.DiscardHandler)
	g, err := OpenGateway("127.0.0.1:0", cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Close)
	return g.startReporting(ctx, c)
}

func TestAGatewayIsMissedUntilAnotherTakesItsPlace(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c := ashlartest.Start(t).Client()
	await := func(what string, isMissed bool) {
		wait.Until(t, what, func() bool {
			answer, err := admin.New(c).Findings(t.Context(), false)
			return err == nil && slices.ContainsFunc(answer.GetFindings(), advice.GatewaySilent.Is) == isMissed
		})
	}
	startReports(t.Context(), t, c, "https://s3.example.com")()
	await("the gateway is missed", true)
	defer startReports(t.Context(), t, c, "https://s3.example.com")()
	await("a gateway with another name has replaced it", false)
}
