//go:build scenarios

package faults_test

import (
	"context"
	"os"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
)

// binary is the command under test, built once.
var binary string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(built string) int {
		binary = built
		return m.Run()
	}))
}

// startCluster runs a cluster for one test.
func startCluster(t *testing.T, cfg cluster.Config) (*cluster.Cluster, context.Context) {
	t.Helper()
	cfg.Binary = binary
	return cluster.StartTest(t, cfg)
}
