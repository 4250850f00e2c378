//go:build scenarios

package costs

import (
	"os"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// ashlar is the path of the binary.
var ashlar string

func TestMain(m *testing.M) {
	if !tier.Includes(tier.Full) {
		os.Exit(m.Run())
	}
	os.Exit(cluster.PlainMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }
