package cli

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCommandsDoNotGuessAtABucketThatAwaitsItsMigration(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	for _, o := range [][2]string{{"docs", "a"}, {s3.StateBucket, "bucket/docs"}} {
		if _, err := cluster.Client().Put(t.Context(), o[0], o[1], strings.NewReader("")); err != nil {
			t.Fatal(err)
		}
	}
	for command, want := range map[string]string{"tag get docs/a": "being migrated", "stat docs/a": "being migrated", "bucket list": "unknown"} {
		_, stdout, stderr := runCommand(t, nil, append(strings.Fields(command), "--endpoints", cluster.Endpoints()[0])...)
		if !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s:\n%s%s", command, stdout, stderr)
		}
	}
}

func TestSetAndResetBlockSize(t *testing.T) {
	tier.Need(t, tier.CI)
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
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	for _, step := range [][2]string{{"create", "by-content"}, {"set", "fixed"}, {"set", "by-content"}} {
		code, stdout, stderr := runCommand(t, nil, "bucket", step[0], "dumps", "--cut", step[1], "--endpoints", cluster.Endpoints()[0])
		if code != 0 || strings.Contains(stdout, "by-content") != (step[1] == "by-content") {
			t.Errorf("%s: exit %d\n%s%s", step, code, stdout, stderr)
		}
	}
}

func TestTheAdviceOnOldTagsInAnImplicitBucketShowsThem(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	c := cluster.Client()
	var session pb.SessionOpenAnswer
	if err := c.Ask(t.Context(), protocol.PathSessionOpen, &pb.SessionOpenRequest{Session: []byte("sixteen bytes id")}, &session); err != nil {
		t.Fatal(err)
	}
	digest := protocol.HashOf([]byte("a"))
	err := c.Ask(t.Context(), protocol.PathCommit, &pb.CommitRequest{
		Call:   &pb.Call{Session: session.Session, Opened: session.Version, Sequence: 1, LowestUnacked: 1},
		Bucket: "docs", Name: "a", Inline: []byte("a"), Size: 1, Digest: digest[:],
		Labels: &pb.Labels{Data: []byte(`{"tags":{"TagSet":{"Tag":[{"Key":"stage","Value":"first"}]}}}`)},
	}, &pb.CommitAnswer{})
	if err != nil {
		t.Fatal(err)
	}
	const advice = "bucket set docs --owner ashlar"
	for _, step := range [][2]string{{"tag get docs/a", advice}, {advice, ""}, {"tag get docs/a", "first"}} {
		code, stdout, stderr := runCommand(t, nil, append(strings.Fields(step[0]), "--endpoints", cluster.Endpoints()[0])...)
		if code != 0 || !strings.Contains(stdout+stderr, step[1]) {
			t.Errorf("%s: exit %d\n%s%s", step[0], code, stdout, stderr)
		}
	}
}
