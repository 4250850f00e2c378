package api

import (
	"strconv"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyOperatorsNameThePublicURL(t *testing.T) {
	var gateways gatewayList
	now := time.Now()
	report := func(sender access.Principal, id string) {
		g := &pb.Gateway{Id: id, S3Url: "https://" + id, ConsoleListenerUrl: "https://" + id, HasPublicUrl: true, AllowsPublic: true}
		if _, err := gateways.add(&sender, &pb.GatewaysRequest{Report: g}, nil, Group{}, now); err != nil {
			t.Fatal(err)
		}
	}
	for i := range maxGateways {
		report(access.Principal{Key: "gateway"}, strconv.Itoa(i))
	}
	report(access.Principal{Owner: protocol.DefaultOwner, Grants: grantsOfOperator}, "server")
	for i, g := range gateways.listEndpoints(now, false) {
		if isFirst := i == 0; g.GetHasPublicUrl() != isFirst || (g.GetS3Url()+g.GetConsoleListenerUrl() != "") != isFirst || !g.GetAllowsPublic() {
			t.Fatalf("gateway %d is %v", i, g)
		}
	}
}

func TestGatewayReportsAreBoundedAndExpire(t *testing.T) {
	var gateways gatewayList
	now := time.Now()
	report := func(key string, g *pb.Gateway, at time.Time) error {
		_, err := gateways.add(&access.Principal{Key: key}, &pb.GatewaysRequest{Report: g}, nil, Group{}, at)
		return err
	}
	for i := range maxGateways {
		if err := report("key", &pb.Gateway{Id: strconv.Itoa(i)}, now); err != nil {
			t.Fatal(err)
		}
	}
	if err := report("other key", &pb.Gateway{Id: "0"}, now); protocol.KindOf(err) != protocol.TooLarge {
		t.Errorf("one too many: %v", err)
	}
	if err := report("key", &pb.Gateway{Id: "0", WebsiteUrl: "new"}, now.Add(gatewayMemory)); err != nil {
		t.Fatal(err)
	}
	if left := gateways.listEndpoints(now.Add(gatewayMemory+time.Second), false); len(left) != 1 || left[0].GetWebsiteUrl() != "new" || left[0].GetId() != "" {
		t.Errorf("later, the gateways are %v", left)
	}
}

func TestGatewaysSendMetricsOnlyWhileTheyAreScraped(t *testing.T) {
	var gateways gatewayList
	now := time.Now()
	isWanted := func() bool {
		q := &pb.GatewaysRequest{Report: &pb.Gateway{Id: "a/x:1"}, IsSeparate: true, Metrics: []byte("series")}
		answer, err := gateways.add(&access.Principal{}, q, nil, Group{}, now)
		return err == nil && answer.WantsMetrics
	}
	if isWanted() {
		t.Error("the metrics are wanted before a scrape")
	}
	if got := gateways.scrape(now); string(got["a/x:1"]) != "series" || !isWanted() {
		t.Errorf("a scrape gets %q, or asks for no more", got)
	}
	now = now.Add(scrapeMemory)
	if isWanted() {
		t.Error("the metrics are wanted long after a scrape")
	}
	if got := gateways.scrape(now.Add(missedAfter)); len(got) > 0 {
		t.Errorf("a silent gateway has the metrics %q", got)
	}
}
