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
		if err := gateways.add(&sender, &pb.Gateway{Id: id, S3Url: "https://" + id, ConsoleListenerUrl: "https://" + id, HasPublicUrl: true, AllowsPublic: true}, now); err != nil {
			t.Fatal(err)
		}
	}
	for i := range maxGateways {
		report(access.Principal{Key: "gateway"}, strconv.Itoa(i))
	}
	report(access.Principal{Owner: protocol.DefaultOwner, Grants: grantsOfOperator}, "server")
	for i, g := range gateways.list(now) {
		if isFirst := i == 0; g.GetHasPublicUrl() != isFirst || (g.GetS3Url()+g.GetConsoleListenerUrl() != "") != isFirst || !g.GetAllowsPublic() {
			t.Fatalf("gateway %d is %v", i, g)
		}
	}
}

func TestGatewayReportsAreBoundedAndExpire(t *testing.T) {
	var reports gatewayReports
	now := time.Now()
	for i := range maxGateways {
		if err := reports.add("key", &pb.Gateway{Id: strconv.Itoa(i)}, now); err != nil {
			t.Fatal(err)
		}
	}
	if err := reports.add("other key", &pb.Gateway{Id: "0"}, now); protocol.KindOf(err) != protocol.TooLarge {
		t.Errorf("one too many: %v", err)
	}
	if err := reports.add("key", &pb.Gateway{Id: "0", S3Url: "new"}, now.Add(gatewayMemory)); err != nil {
		t.Fatal(err)
	}
	if left := reports.list(now.Add(gatewayMemory + time.Second)); len(left) != 1 || left[0].GetS3Url() != "new" || left[0].GetId() != "" {
		t.Errorf("later, the gateways are %v", left)
	}
}
