package cli

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestIfVersionOutlivesAnAdoption takes as long as an adoption waits for old gateways.
func TestIfVersionOutlivesAnAdoption(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	if _, err := cluster.Client().Put(t.Context(), s3.StateBucket, "bucket/docs", strings.NewReader("")); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := runCommand(t, nil, "bucket", "set", "docs", "--quota", "1GB", "--trash", "7d", "--if-version", "0.0", "--endpoints", cluster.Endpoints()[0])
	if code != 0 || !strings.Contains(stdout, "1 GB") {
		t.Errorf("exit %d\n%s%s", code, stdout, stderr)
	}
}

func TestSetAndResetBlockSize(t *testing.T) {
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	for _, step := range [][2]string{{"create", "8MiB"}, {"set", "default"}} {
		code, stdout, stderr := runCommand(t, nil, "bucket", step[0], "films", "--block-size", step[1], "--endpoints", cluster.Endpoints()[0])
		if code != 0 || strings.Contains(stdout, "block size  8 MiB") != (step[1] == "8MiB") {
			t.Errorf("%s: exit %d\n%s%s", step, code, stdout, stderr)
		}
	}
}

func TestSetAndResetCut(t *testing.T) {
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	for _, step := range [][2]string{{"create", "by-content"}, {"set", "fixed"}, {"set", "by-content"}} {
		code, stdout, stderr := runCommand(t, nil, "bucket", step[0], "dumps", "--cut", step[1], "--endpoints", cluster.Endpoints()[0])
		if code != 0 || strings.Contains(stdout, "by-content") != (step[1] == "by-content") {
			t.Errorf("%s: exit %d\n%s%s", step, code, stdout, stderr)
		}
	}
}
