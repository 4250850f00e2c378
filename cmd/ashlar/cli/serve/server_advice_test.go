package serve

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"
)

func TestRepeatedArgumentsKeepASwitchThatIsOff(t *testing.T) {
	cmd := &cobra.Command{Use: "server"}
	cmd.Flags().Bool("off", true, "")
	cmd.Flags().Bool("on", false, "")
	cmd.Flags().Bool("unset", true, "")
	want := []string{"server", "--off=false", "--on"}
	if err := cmd.ParseFlags(want[1:]); err != nil {
		t.Fatal(err)
	}
	if got := repeatArguments(cmd, nil); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
