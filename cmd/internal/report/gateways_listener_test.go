package report

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFindS3URL(t *testing.T) {
	local, remote := &pb.Gateway{S3Url: "http://127.0.0.1:7480"}, &pb.Gateway{S3Url: "https://host1:7480"}
	public := &pb.Gateway{S3Url: "https://s3.example.com", HasPublicUrl: true}
	for _, c := range []struct {
		all     Gateways
		isLocal bool
		want    *pb.Gateway
	}{
		{Gateways{local}, true, local},
		{Gateways{local, {}}, false, nil},
		{Gateways{local, remote}, true, remote},
		{Gateways{remote, public}, false, public},
	} {
		if got := c.all.FindS3URL(c.isLocal); got != c.want.GetS3Url() {
			t.Errorf("%v, local %v: got %q", c.all, c.isLocal, got)
		}
	}
}

func TestFindConsoleURL(t *testing.T) {
	ofOperator := &pb.Gateway{S3Url: "http://127.0.0.1:7480", ConsoleListenerUrl: "http://127.0.0.1:7490"}
	if got := (Gateways{ofOperator}).FindConsoleURL(true); got != ofOperator.GetConsoleListenerUrl() {
		t.Errorf("beside the server: got %q", got)
	}
	if got := (Gateways{ofOperator}).FindConsoleURL(false); got != "" {
		t.Errorf("on another machine: got %q", got)
	}
}
