package cli

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
)

func TestCommandsDoNotGuessAtABucketThatAwaitsItsMigration(t *testing.T) {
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
